# The checks for pull requests to raftlab. To run raftlab in the CI of your own repository, copy harness/examples/ci.yml.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions: {contents: read}
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  # The lanes come from .ci/run, so that no new step is forgotten here.
  lanes:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      lanes: ${{ steps.list.outputs.lanes }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        shell: bash # with pipefail
        run: |
          lanes=$(.ci/run --lanes | grep -vx leftovers | jq -Rnc '[inputs]')
          echo "lanes=$lanes" >> "$GITHUB_OUTPUT"

  lane:
    name: ${{ matrix.lane }}
    needs: lanes
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        lane: ${{ fromJSON(needs.lanes.outputs.lanes) }}
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the earlier releases are built from the history
      - if: contains(matrix.lane, 'promises')
        uses: actions/cache@v4
        with:
          path: ~/.cache/raftlab-ci/releases
          key: releases-${{ hashFiles('.ci/previous-release', '.ci/compatible', '.ci/steps', 'go.mod') }}
      - uses: ./.github/actions/check
        with:
          command: .ci/run ${{ matrix.lane }} leftovers
          artifact: ${{ matrix.lane }}

  # The lanes use the `docker compose` of the runner. This job compiles the current release of that plugin.
  compose:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/check
        with: {command: .ci/long plugin, artifact: compose}

  # This job has not run yet, so the job `all` does not need it. Tests that need Docker or Linux are skipped, or not compiled.
  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: {go-version-file: go.mod}
      - run: make build test

  # One name for a rule that protects the branch. GitHub counts a skipped job as a success, so this one always runs.
  all:
    if: always()
    needs: [lane, compose]
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - env:
          RESULTS: ${{ needs.lane.result }} ${{ needs.compose.result }}
        run: test "$RESULTS" = "success success"
