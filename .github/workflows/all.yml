# Every test. It runs on request, and each night if the repository variable RAFTLAB_NIGHTLY is true.
name: all
on:
  schedule: [{cron: "17 1 * * *"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  all:
    if: github.event_name != 'schedule' || vars.RAFTLAB_NIGHTLY == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # the previous release is built from the history
      - uses: ./.github/actions/check
        with: {command: make test-all, artifact: all}
