# Runs every share of the full tier on each tested series of MySQL.
name: Nightly
on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:
permissions:
  contents: read
jobs:
  share:
    name: MySQL ${{ matrix.mysql || 'of Debian' }}, share ${{ matrix.share }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      max-parallel: 10 # This leaves runners for pull requests.
      matrix:
        mysql: ['8.0', '8.4', ''] # The default is Debian's MySQL, which is 9.7.
        share: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20]
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests unpack earlier releases from the history.
          persist-credentials: false
      - uses: ./.github/actions/ci-run
        with:
          stages: share ${{ matrix.share }}
          mysql: ${{ matrix.mysql }}
      - if: failure()
        run: sudo chown -R "$USER" build/ci # The tests ran as root.
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: evidence-${{ matrix.mysql }}-${{ matrix.share }}
          path: build/ci/last/
