# A GitHub workflow that tests your compose project with raftlab. Copy it to .github/workflows/raftlab.yml of your repository.
#
# raftlab has no public address yet, so the workflow takes it from a folder of your repository: a copy or a Git submodule.
# An application needs nothing else: see harness/APPLICATIONS.md. For a cluster, run `raftlab init`, and remove the matrix and --shard.
name: raftlab
on: [push, pull_request]
permissions: {contents: read}

jobs:
  chaos:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4] # each job tries a quarter of the list of faults
    env:
      RAFTLAB: third_party/raftlab
    steps:
      - uses: actions/checkout@v4
        with: {submodules: true}
      - uses: actions/setup-go@v5
        with:
          go-version-file: ${{ env.RAFTLAB }}/go.mod
          cache-dependency-path: ${{ env.RAFTLAB }}/go.sum
      - run: make -C "$RAFTLAB" build image
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0 # only for --backend virtual
      # The exit code is the verdict: 0 PASS, 1 FAIL, 2 UNKNOWN, 3 ENVIRONMENT (this machine could not run the test).
      # If --for is too short for the first pass, the verdict is UNKNOWN, and the last line names the time that it needs.
      - run: $RAFTLAB/bin/raftlab hunt --system . --for 15m --shard ${{ matrix.shard }}/${{ strategy.job-total }}
      - if: always()
        run: cat runs/latest-hunt/summary.md >> "$GITHUB_STEP_SUMMARY"
      - if: always() # junit.xml has a test for each entry of the list, and each finding has a report.html
        uses: actions/upload-artifact@v4
        with:
          name: raftlab-${{ matrix.shard }}
          path: runs/
