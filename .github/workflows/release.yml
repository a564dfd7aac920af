# Builds the files of a release for a tag. It publishes nothing: see RELEASING.md.
name: Release
on:
  push:
    tags: ['v*']
permissions:
  contents: read
jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      RELEASE_TAG: ${{ github.ref_name }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: ./.github/actions/ci-run
        with:
          stages: release
      - uses: actions/upload-artifact@v4
        with:
          name: phxsql-${{ github.ref_name }}
          path: build/release/
          if-no-files-found: error
