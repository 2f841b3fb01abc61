# Searches fresh seeds of the simulator each night. All other checks simulate fixed seeds, so a failure here blocks no change.
name: search
on:
  schedule: [{cron: "47 1 * * *"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  simulator:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/check
        with: {command: .ci/sim fresh, artifact: search}
