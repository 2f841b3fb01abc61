# The other environments, one job each. They run on request, and every week if the repository variable RAFTLAB_WEEKLY is true.
name: environments
on:
  schedule: [{cron: "17 2 * * 6"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  linux:
    if: github.event_name != 'schedule' || vars.RAFTLAB_WEEKLY == 'true'
    strategy:
      fail-fast: false
      matrix:
        job: [race, docker, compose, protocols, packages, releases, gallery, platforms, kubernetes, kernel]
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # the earlier releases are built from the history
      - uses: ./.github/actions/check
        with:
          command: .ci/environments ${{ matrix.job }}
          artifact: ${{ matrix.job }}

  # Tests that need Docker or Linux are skipped, or not compiled.
  macos:
    if: github.event_name != 'schedule' || vars.RAFTLAB_WEEKLY == 'true'
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27"}
      - run: make build test
