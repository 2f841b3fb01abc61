# The checks for each change of raftlab. To run raftlab in the CI of your own repository, use .github/actions/hunt.
name: ci
on:
  push: {branches: [main]} # another branch is checked once, as a pull request
  pull_request:
  workflow_dispatch:
permissions: {contents: read}
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 60 # with empty caches, it compiles the dependencies and the previous release
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # the previous release is built from the history
      - uses: ./.github/actions/check
        with: {command: .ci/run, artifact: run}

  # All of `make chaos`. Its real-time rows must run in containers.
  chaos:
    name: chaos and linearizability
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/check
        with: {command: make chaos BACKEND=docker, artifact: chaos}

  # The other jobs use the runner's Docker Engine, which lags behind. This one runs as an ordinary user.
  newest-engine:
    strategy:
      fail-fast: false
      matrix:
        rootless: [false, true]
    runs-on: ubuntu-26.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version-file: go.mod}
      - uses: docker/setup-docker-action@v5 # it creates a Docker context, which the lab must follow
        with: {version: latest, rootless: "${{ matrix.rootless }}"}
      - run: make lab image
      - run: bin/raftlab doctor
      - run: bin/raftlab run --suite real-time --backend docker
      - run: bin/raftlab run . member-churn
      - run: bin/raftlab hunt harness/examples/orders --until first-pass
      - if: ${{ !cancelled() }}
        run: cat runs/table.md runs/latest-hunt/summary.md >> "$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/upload-artifact@v7
        with: {name: "newest-engine-rootless-${{ matrix.rootless }}", path: runs/}
