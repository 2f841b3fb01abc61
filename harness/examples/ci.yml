# A GitHub workflow that tests your system with raftlab. Copy it to .github/workflows/raftlab.yml of your repository.
#
# raftlab has no public address yet, so the workflow takes it from a folder of your repository: a copy or a Git submodule.
# Change the three values below `env`. The client is a program in any language: see harness/CLIENTS.md.
name: raftlab
on: [push, pull_request]
permissions: {contents: read}

jobs:
  chaos:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    env:
      RAFTLAB: third_party/raftlab
      NODES: db1,db2,db3 # services of docker-compose.yml
      CLIENT: ./client.py
    steps:
      - uses: actions/checkout@v4
        with: {submodules: true}
      - uses: actions/setup-go@v5
        with:
          go-version-file: ${{ env.RAFTLAB }}/go.mod
          cache-dependency-path: ${{ env.RAFTLAB }}/go.sum
      - run: make -C "$RAFTLAB" build image
      - run: docker compose build
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0 # only for --backend virtual
      # The exit code is the verdict: 0 PASS, 1 FAIL, 2 UNKNOWN, 3 ENVIRONMENT (this machine could not run the test).
      - run: $RAFTLAB/bin/raftlab hunt --for 10m --compose docker-compose.yml --nodes "$NODES" --client "$CLIENT"
      - if: always()
        run: cat runs/latest-hunt/summary.md >> "$GITHUB_STEP_SUMMARY"
      - if: always() # each finding has a report.html; the other files are its evidence
        uses: actions/upload-artifact@v4
        with: {name: raftlab, path: runs/}
