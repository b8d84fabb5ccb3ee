name: daily

on:
  schedule:
    - cron: "17 3 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
      - run: .ci/run fuzz-all
        env:
          FUZZ_SECONDS: 30
      # A failing input is written next to its package's seed inputs.
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: fuzz-inputs
          path: "**/testdata/fuzz"

  run:
    strategy:
      fail-fast: false
      matrix:
        stage: [all, stress]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # for the tests of releases
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
      - run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}
