name: raftlab hunt
description: Hunts for bugs in a compose project, checks that its fixed bugs stay fixed, and publishes the results.
inputs:
  project: {description: "The directory of the compose file, or DIRECTORY:VARIANT. It is . unless flags selects the project, as -f does.", default: ""}
  backend: {description: "The value of --backend. Without it, the project's own setting applies.", default: ""}
  flags: {description: "Further flags of raftlab hunt, such as --until list --for 30m. Quotes work as in a shell.", default: ""}
  shard: {description: "This job's share of the hunt, such as 1/4.", default: ""}
  merge: {description: "With true, the job merges the results of the shards instead of hunting.", default: "false"}

runs:
  using: composite
  steps:
    # The jobs of a matrix share GITHUB_JOB, so their inputs and their position tell their results and caches apart. Neither kind of name
    # may contain a slash, a colon or a comma.
    - id: names
      shell: bash
      env:
        PROJECT: ${{ inputs.project }}
        BACKEND: ${{ inputs.backend }}
        FLAGS: ${{ inputs.flags }}
        SHARD: ${{ inputs.shard }}
        POSITION: ${{ strategy.job-index }}
      run: |
        digest() { printf '%s\n' "$@" | sha256sum | cut -c1-8; }
        source=$(realpath "$GITHUB_ACTION_PATH/../../..")
        hunt=$(digest "$PROJECT" "$BACKEND" "$FLAGS")
        [ -z "$PROJECT$BACKEND$FLAGS" ] || selected=-$hunt # a merge without these inputs takes all shards
        {
          echo "source=$source"
          echo "modules=$(sha256sum < "$source/go.sum" | cut -c1-16)"
          echo "results=raftlab-${SHARD:+shard-${SHARD/\//-of-}-}$GITHUB_JOB-${POSITION:-0}-$hunt"
          echo "shards=raftlab-shard-*${selected:-}"
        } >> "$GITHUB_OUTPUT"

    - id: go
      uses: actions/setup-go@v7
      with:
        go-version-file: ${{ steps.names.outputs.source }}/go.mod
        cache: false # it reads only files in the workspace
    - id: compiled
      uses: actions/cache/restore@v6
      with:
        path: |
          ~/go/pkg/mod
          ~/.cache/go-build
        key: raftlab-go-${{ steps.go.outputs.go-version }}-${{ steps.names.outputs.modules }}
    - shell: bash
      env: {SOURCE: "${{ steps.names.outputs.source }}"}
      run: |
        make -C "$SOURCE" lab
        echo "$SOURCE/bin" >> "$GITHUB_PATH"
    - if: inputs.merge != 'true' # virtual time needs user namespaces, which Ubuntu restricts, and only raftlab knows the project's backend
      shell: bash
      run: sudo -n sysctl --ignore kernel.apparmor_restrict_unprivileged_userns=0 || echo "without sudo, virtual time may be unable to run images"

    - id: earlier # a hunt begins with what the last one has found or left out
      if: inputs.merge != 'true'
      uses: actions/cache/restore@v6
      with:
        path: runs/earlier
        key: ${{ steps.names.outputs.results }}-hunt-${{ github.run_id }}-${{ github.run_attempt }}
        restore-keys: ${{ steps.names.outputs.results }}-hunt-
    - if: inputs.merge == 'true'
      uses: actions/download-artifact@v8
      with: {pattern: "${{ steps.names.outputs.shards }}", merge-multiple: true}

    - shell: bash
      env:
        PROJECT: ${{ inputs.project }}
        BACKEND: ${{ inputs.backend }}
        FLAGS: ${{ inputs.flags }}
        SHARD: ${{ inputs.shard }}
        MERGE: ${{ inputs.merge }}
        RESULTS: ${{ steps.names.outputs.results }}
      run: '"$GITHUB_ACTION_PATH/hunt"'

    - if: ${{ !cancelled() }}
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.names.outputs.results }}
        path: ${{ steps.names.outputs.results }}.tgz
        overwrite: true
    - if: ${{ !cancelled() && inputs.merge != 'true' }}
      uses: actions/cache/save@v6
      with:
        path: runs/earlier
        key: ${{ steps.earlier.outputs.cache-primary-key }}
    - if: ${{ !cancelled() && steps.compiled.outputs.cache-hit != 'true' }} # actions/cache itself saves only after a green job
      uses: actions/cache/save@v6
      with:
        path: |
          ~/go/pkg/mod
          ~/.cache/go-build
        key: ${{ steps.compiled.outputs.cache-primary-key }}
