# The checks for pull requests to raftlab. To run raftlab in the CI of your own repository, copy harness/examples/ci.yml.
name: ci
on:
  push:
    branches: [main]
  pull_request:
permissions: {contents: read}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with: {go-version-file: go.mod}
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0 # virtual time runs images in user namespaces
      - run: make test

  all:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the upgrade test builds the previous release from the history
      - uses: actions/setup-go@v5
        with: {go-version-file: go.mod}
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0 # virtual time runs images in user namespaces
      - run: .ci/run
      - if: always() && hashFiles('runs/latest/summary.md') != ''
        run: cat runs/latest/summary.md >> "$GITHUB_STEP_SUMMARY"
      - if: always() # report.html explains a verdict; the other files are its evidence
        uses: actions/upload-artifact@v4
        with: {name: runs, path: runs/}
