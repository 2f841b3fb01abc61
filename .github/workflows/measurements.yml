# Measures how often the searches succeed. They use fresh seeds, so a failure here blocks no change.
# It runs on request, and each night if the repository variable RAFTLAB_NIGHTLY is true.
name: measurements
on:
  schedule: [{cron: "47 1 * * *"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  measure:
    if: github.event_name != 'schedule' || vars.RAFTLAB_NIGHTLY == 'true'
    strategy:
      fail-fast: false
      matrix:
        name: [score, planted, known, findings, sabotage, seeds]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/check
        with:
          command: .ci/measure ${{ matrix.name }} 30
          artifact: ${{ matrix.name }}
