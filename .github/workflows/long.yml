# The checks that are too long for a pull request: the installation, Kubernetes, and every planted bug.
name: long
on:
  schedule: [{cron: "17 2 * * 6"}]
  workflow_dispatch:
permissions: {contents: read}

jobs:
  long:
    runs-on: ubuntu-latest
    timeout-minutes: 300
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0} # the upgrade test builds the previous release from the history
      - uses: actions/setup-go@v5
        with: {go-version-file: go.mod}
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0 # virtual time runs images in user namespaces
      - run: sudo --preserve-env env "PATH=$PATH" .ci/long # the cluster for Kubernetes needs root
