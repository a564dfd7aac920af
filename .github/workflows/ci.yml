# Runs the usual stages of .ci/run for each change.
name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true
jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests unpack earlier releases from the history.
          persist-credentials: false
      - uses: ./.github/actions/ci-run
      - if: failure()
        run: sudo chown -R "$USER" build/ci # The tests ran as root.
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: evidence
          path: build/ci/last/
