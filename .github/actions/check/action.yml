name: check
description: Runs a command as root, and keeps its logs.
inputs:
  command: {description: A script of .ci with its steps or a target of make., required: true}
  artifact: {description: The name under which the logs are kept., required: true}

runs:
  using: composite
  steps:
    - id: go
      uses: actions/setup-go@v7
      with:
        go-version: "1.27"
        check-latest: true
        cache: false # it has one key for all jobs, so the first job to end would decide what is cached
    - id: cache
      uses: actions/cache/restore@v6
      with:
        path: |
          ~/go/pkg/mod
          ~/.cache/go-build
          ~/.cache/raftlab-ci
        key: ${{ inputs.artifact }}-${{ steps.go.outputs.go-version }}-${{ hashFiles('go.mod', 'go.sum', '.ci/previous-release', '.ci/steps') }}
        restore-keys: ${{ inputs.artifact }}-${{ steps.go.outputs.go-version }}-
    - shell: bash
      run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0 # virtual time runs images in user namespaces

    # The scripts install packages, and some tests create network namespaces.
    - shell: bash
      run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" ${{ inputs.command }}

    # The actions that keep logs and caches do not run as root.
    - if: always()
      shell: bash
      run: |
        for folder in . ~/.cache ~/go; do
          [ ! -d "$folder" ] || sudo chown -R "$(id -u):$(id -g)" "$folder"
        done
        [ ! -e bin/ci/results ] || sed 's/^/    /' bin/ci/results >> "$GITHUB_STEP_SUMMARY"
        for table in runs/table.md bin/ci/chaos-runs/table.md; do
          [ ! -e "$table" ] || { echo; cat "$table"; } >> "$GITHUB_STEP_SUMMARY"
        done
    - if: ${{ !cancelled() && steps.cache.outputs.cache-hit != 'true' }} # actions/cache itself saves only after a green job
      uses: actions/cache/save@v6
      with:
        path: |
          ~/go/pkg/mod
          ~/.cache/go-build
          ~/.cache/raftlab-ci
        key: ${{ steps.cache.outputs.cache-primary-key }}
    - if: always() # in runs, report.html explains a verdict; the other files are its evidence
      uses: actions/upload-artifact@v7
      with:
        name: ${{ inputs.artifact }}
        path: |
          bin/ci/
          runs/
