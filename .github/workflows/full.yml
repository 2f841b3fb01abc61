# Every test, each night.
name: full
on:
  schedule: [{cron: "17 1 * * *"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  full:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # the previous release is built from the history
      - uses: ./.github/actions/check
        with: {command: .ci/full, artifact: full}

  # The job `full` uses the `docker compose` of the runner. This job compiles the current release of that plugin.
  compose:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/check
        with: {command: .ci/long plugin, artifact: compose}

  # Tests that need Docker or Linux are skipped, or not compiled.
  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: 1.27.5}
      - run: make build test RAFTLAB_SLOW_TESTS=1
