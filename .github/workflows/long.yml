# The checks that are too long for each night: the installation, Kubernetes, and every planted bug.
name: long
on:
  schedule: [{cron: "17 2 * * 6"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  long:
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # the earlier releases are built from the history
      - uses: ./.github/actions/check
        with: {command: .ci/long, artifact: long}
