# The checks for each change of raftlab. To run raftlab in the CI of your own repository, copy harness/examples/ci.yml.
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
