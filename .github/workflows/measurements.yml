# Measures how often the searches succeed, each night. They use fresh seeds, so a failure here blocks no change.
name: measurements
on:
  schedule: [{cron: "47 1 * * *"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  measure:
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
