# A GitHub workflow that tests your application with raftlab. Copy it to .github/workflows/raftlab.yml of your repository.
# harness/docs/guides/ci.md explains it. For a cluster, replace --until first-pass by --until list.
#
# The exit code of raftlab is the verdict: 0 PASS, 1 FAIL, 2 UNKNOWN, 3 ENVIRONMENT (this machine could not run the test).
name: raftlab
on:
  pull_request:
  schedule: [{cron: "17 2 * * *"}]
  workflow_dispatch:
permissions: {contents: read}
concurrency: {group: "raftlab-${{ github.ref }}", cancel-in-progress: true}

env:
  SOURCE: third_party/raftlab # raftlab has no public address yet, so this is a copy or a Git submodule
  PROJECT: .                  # the folder of your compose file, such as ./deploy; shards are merged only if its name is the same in all
  BACKEND: auto               # containers; or virtual

jobs:
  lab:
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with: {submodules: true}
      - uses: actions/setup-go@v7
        with:
          go-version: 1.27.5
          cache-dependency-path: ${{ env.SOURCE }}/go.sum
      - run: make -C "$SOURCE" build image
      - name: Pack the lab, with a script that installs it
        run: |
          mkdir "$RUNNER_TEMP/lab"
          cp "$SOURCE/bin/raftlab" "$RUNNER_TEMP/lab"
          cd "$RUNNER_TEMP/lab"
          docker save --output image.tar raftlab/node:lab
          cat > install.sh <<'END'
          cd "$RUNNER_TEMP/lab"
          chmod +x raftlab # an artifact loses the modes of its files
          pwd >> "$GITHUB_PATH"
          docker load --input image.tar
          # Virtual time needs user namespaces, which Ubuntu restricts. A kernel without AppArmor lacks this setting.
          if [ "$BACKEND" = virtual ] && [ -e /proc/sys/kernel/apparmor_restrict_unprivileged_userns ]; then
            sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
          fi
          END
      - uses: actions/upload-artifact@v7
        with: {name: lab, path: "${{ runner.temp }}/lab", retention-days: 3}

  pull-request:
    if: github.event_name == 'pull_request'
    needs: lab
    runs-on: ubuntu-latest
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: {name: lab, path: "${{ runner.temp }}/lab"}
      - run: sh -e "$RUNNER_TEMP/lab/install.sh"
      - name: Kill each service, and reset each connection
        run: raftlab hunt "$PROJECT" --backend "$BACKEND" --until first-pass --for 20m
      - name: Check that fixed bugs stay fixed
        if: ${{ !cancelled() }}
        run: |
          if [ -d "$PROJECT/findings" ]; then
            raftlab run --system "$PROJECT" --backend "$BACKEND" --schedule "$PROJECT/findings"
          fi
      - name: Pack the results # an artifact loses symbolic links, such as latest-hunt
        if: ${{ !cancelled() }}
        run: |
          tar -czf results.tgz runs
          cat runs/latest-hunt/summary.md >> "$GITHUB_STEP_SUMMARY"
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with: {name: results, path: results.tgz, overwrite: true}

  shard:
    if: github.event_name != 'pull_request'
    needs: lab
    runs-on: ubuntu-latest
    timeout-minutes: 45
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4]
    env:
      SHARD: ${{ matrix.shard }}
      SHARDS: ${{ strategy.job-total }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with: {name: lab, path: "${{ runner.temp }}/lab"}
      - run: sh -e "$RUNNER_TEMP/lab/install.sh"
      - name: Continue after the hunt of last night
        id: earlier
        uses: actions/cache/restore@v6
        with:
          path: runs/earlier
          key: raftlab-${{ env.SHARD }}-of-${{ env.SHARDS }}-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: raftlab-${{ env.SHARD }}-of-${{ env.SHARDS }}-
      - name: Try this part of the list # the job `verdict` reports a FAIL; without a verdict, "Re-run failed jobs" repeats this shard
        run: raftlab hunt "$PROJECT" --backend "$BACKEND" --for 30m --shard "$SHARD/$SHARDS" || [ $? = 1 ]
      - name: Pack the results
        if: ${{ !cancelled() }}
        run: |
          mkdir -p runs/earlier
          cp runs/latest-hunt/hunt.json runs/earlier
          tar -czf "shard-$SHARD.tgz" -C runs/latest-hunt .
      - if: ${{ !cancelled() }}
        uses: actions/cache/save@v6
        with: {path: runs/earlier, key: "${{ steps.earlier.outputs.cache-primary-key }}"}
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with: {name: "shard-${{ env.SHARD }}", path: "shard-${{ env.SHARD }}.tgz", overwrite: true}

  verdict:
    if: ${{ !cancelled() && needs.shard.result != 'skipped' }}
    needs: shard
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v8
        with: {name: lab, path: "${{ runner.temp }}/lab"}
      - run: sh -e "$RUNNER_TEMP/lab/install.sh"
      - uses: actions/download-artifact@v8
        with: {pattern: shard-*, merge-multiple: true}
      - name: Merge the shards # a missing one gives UNKNOWN
        run: |
          for archive in shard-*.tgz; do
            mkdir -p "runs/${archive%.tgz}"
            tar -xzf "$archive" -C "runs/${archive%.tgz}"
          done
          raftlab report runs/shard-*
      - name: Pack the results # open runs/merged/index.html
        if: ${{ !cancelled() }}
        run: |
          tar -czf results.tgz runs
          cat runs/merged/summary.md >> "$GITHUB_STEP_SUMMARY"
      - if: ${{ !cancelled() }}
        uses: actions/upload-artifact@v7
        with: {name: results, path: results.tgz, overwrite: true}
