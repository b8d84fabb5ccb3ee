name: ci

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:

permissions:
  contents: read

# A new push makes the run of the old one pointless, except on main, where
# every commit keeps its verdict.
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.ref != 'refs/heads/main' }}

jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        stage: [static, short, suites, grpc, race]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # what was released is compared with
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
      # As root, who may install what is missing, and build networks of hosts.
      - run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}

  # The two commands of the README, on the systems where .ci/run does not work.
  readme:
    strategy:
      fail-fast: false
      matrix:
        os: [windows-latest, macos-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
      - run: go run ./examples/stdlib
      - run: go test -short -vet=off ./...

  # It may find a bug that is older than the change, so no other job depends on it.
  fuzz:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # to find the changed packages
      - uses: actions/setup-go@v7
        with:
          go-version: "1.26"
          check-latest: true
      - run: .ci/run fuzz
        env:
          FUZZ_BUDGET: 300
          FUZZ_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}

  dist:
    needs: ci
    if: github.event_name == 'push'
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          fetch-depth: 0 # the version is that of the last tag
      - uses: actions/setup-go@v7
        with:
          go-version: "1.27" # the newest version that .ci/run tests
          check-latest: true # a program carries the standard library, and so its last fixes
      - run: .ci/dist dist
      # The archives of a release are uploaded only if the slower stages pass too.
      - if: github.ref_type == 'tag'
        run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/run all
      - uses: actions/upload-artifact@v7
        with:
          name: mpreg
          path: dist
          if-no-files-found: error
