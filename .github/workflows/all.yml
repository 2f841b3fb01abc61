# Every test, each night.
name: all
on:
  schedule: [{cron: "17 1 * * *"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  all:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # the previous release is built from the history
      - uses: ./.github/actions/check
        with: {command: make test-all, artifact: all}
