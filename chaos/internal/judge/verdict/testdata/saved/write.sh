#!/usr/bin/env bash
# Writes the saved runs that pin the judge, and takes their expected checks from the same program. It needs Go, jq and virtual time.
#
#   RAFTLAB=path/to/raftlab ./write.sh [PATTERN]
#
# The pattern, such as 'exit-*', selects runs by their names. The release 126c3f8e wrote the runs that are here, except rejoined-*,
# story-read-* and story-counter-*.
# It excused some that must fail: last-voter-with-leader, log-disk-before-fault, and those with `undeclared` in their names.
# A line `real` is a run of the example store. A line `derived` copies a real run, and edits its record with the filter of jq that it states:
# virtual time has no slow platform, no memory limit and no lab that fails.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
program=$(realpath "$(command -v "${RAFTLAB:-raftlab}")")
wanted=${1:-*}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cd "$work"
cp -r "$here/../../../../../../harness/examples/raft" example
cp -r example habits
cp "$here/habits.go.txt" habits/server/habits.go
sed -i 's/ListenAndServe(":"+port, nil)/ListenAndServe(":"+port, withHabits())/' habits/server/main.go
sed -i '/^  exits:/d; /^  not-promised:/d' habits/docker-compose.yml

# In this store, every read goes through the log.
cp -r example logged
cp "$here/logged.go.txt" logged/server/logged.go
sed -i 's/n\.onGet)/n.onLoggedGet)/; s/return "", n\.write(ctx, e)/return "", asWrite(n.write(ctx, e))/' logged/server/api.go
sed -i 's/^\told, exists := n\.data\[e\.Key\]$/&\n\tif e.Op == "get" {\n\t\treturn readResult{e.Key, old, exists}\n\t}/' logged/server/kv.go

# The status of this store has no index, so the check "converged" does not apply.
cp -r habits described
sed -i '/^  client:/d; /^  go-client:/d; /^  functions:/d; /^  client-commands:/d' described/docker-compose.yml
cat >>described/docker-compose.yml <<'END'
  http:
    get: GET /kv/{key}
    put: PUT /kv/{key} {value}
    missing: 404
    not-executed: 503
    status: GET /status
    role: role
    term: term
    add: PUT /members/{name}
    remove: DELETE /members/{name}
    member: GET /members/{name}
END

# save NAME packs what the judge reads from the folder NAME, and writes what the judge makes of it.
save() {
  tar -C "$1" --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner -c . | gzip -9n >"$here/$1.tar.gz"
  { "$program" check "$1" --json || true; } >"$1.json"

  local checks='.checks | group_by(.verdict) | map(.[0].verdict + ": " + (map(.name) | join(", "))) | join("; ")'
  sed -i "/^$1 /d" "$here/expected.txt"
  jq -r --arg name "$1" "\"\(\$name) \(.verdict); \($checks)\"" "$1.json" >>"$here/expected.txt"
  LC_ALL=C sort -o "$here/expected.txt" "$here/expected.txt"
  jq -r --arg name "$1" '"\($name): \(.verdict) \(.reason // "" | .[:120])"' "$1.json"
}

# record NAME ARGUMENTS... executes `raftlab run`.
record() {
  local name=$1
  [[ $name == $wanted ]] || return 0
  "$program" run "${@:2}" --backend virtual --seed 1 --out "out-$name" >"$name.log" 2>&1 || true
  [ -e "out-$name/latest/record.json" ] || { cat "$name.log"; exit 1; }

  mkdir "$name"
  (cd "out-$name/latest/" && cp --parents history.jsonl nodes/*/{log*,status.jsonl} "$work/$name")
  jq -c 'del(.argv, .again, .tested, .origin, .options.system, .speed)' "out-$name/latest/record.json" >"$name/record.json"
  save "$name"
}

# classic BUG SCENARIO [VARIANT]
classic() { record "classic-$1" "$2" --system "example${3:-}" --node-env "MISTAKE=$1"; }

# real NAME HABIT SCHEDULE FLAGS...
real() {
  printf 'load clients=3 keys=4 rate=12\n%b\n' "$3" >"$1.txt"
  record "$1" --system habits --schedule "$1.txt" --node-env "$2" "${@:4}"
}

# derived NAME SOURCE FILTER
derived() {
  [[ $1 == $wanted ]] || return 0
  mkdir "$1"
  tar -C "$1" -xzf "$here/$2.tar.gz"
  jq -c "def s: . * 1000000000; $3" "$1/record.json" >edited.json
  mv edited.json "$1/record.json"
  save "$1"
}

classic local-read deposed-leader
classic early-read new-leader-read
classic lease-read late-replies
classic ack-by-index reused-index
classic match-from-log reused-index
classic commit-past-new reused-index
classic reply-before-fsync power-loss
classic figure-8 figure-8
classic longest-log long-old-log :five
classic vote-not-saved voter-restart
classic old-votes late-votes
classic always-truncate late-requests
classic torn-tail torn-tail
classic log-before-snapshot compaction-crash
classic two-changes overlapping-changes
classic early-change early-change :four

# The excuses of package verdict. During a stall, the lab delays each fault that does not wait for an event, such as the heal of `begin`.
begin='at 1s delay n3 delay=1ms for 1s'
to_one_voter=remove:c,serve:all,mute:b+at=0s+for=4s,remove:b+at=100ms
real majority-down-excused NONE=1 'at 1s crash majority for 22s\nend 25s'
real majority-down-fails REFUSE=5s,27s 'at 1s crash follower for 28s\nend 30s'
real autopilot-excused REFUSE=5s,32s 'at 1s crash follower for 28s\nend 32s' --autopilot
real autopilot-fails REFUSE=8s,30s 'at 1s crash follower for 2s\nend 32s' --autopilot
real last-voter-fails DEAF=5s,1h "at 1s chain all plan=$to_one_voter,kill:a+at=3s,calm:a for 100ms\nend 2s"
real last-voter-with-leader REFUSE=5s,1h "at 1s chain all plan=$to_one_voter,calm:a for 100ms\nend 2s"
derived last-voter-excused last-voter-fails '.faults[0].chain.deadlocks = [{from_ns: (7 | s), to_ns: 0, command: "remove n3"}]'
real idle-excused REFUSE=5s,36s "$begin\nwhen heal +12s idle all for 10s\nend 38s"
real idle-fails REFUSE=5s,36s "$begin\nwhen heal +28s idle all for 2s\nend 38s"
real burst-excused REFUSE=5s,27s "$begin\nwhen heal +12s crash n2 for 200ms\nwhen heal +300ms crash n3 for 200ms\nend 29s"
real burst-fails REFUSE=5s,27s "$begin\nwhen heal +12s crash n2 for 200ms\nend 29s"
real storm-excused REFUSE=5s,27s 'at 1s chain all plan=load:all+at=0s+for=27s,kill:b+at=1s+for=1s,calm:b for 100ms\nend 2s'
real storm-fails REFUSE=5s,1h 'at 1s chain all plan=load:all+at=0s+for=4s,kill:b+at=1s+for=1s,calm:b for 100ms\nend 2s'
real slow-links-excused REFUSE=5s,27s 'at 1s delay all delay=2s for 26s\nend 30s'
real slow-links-fails REFUSE=5s,27s 'at 1s delay all delay=5ms for 26s\nend 30s'
real tolerated-excused REFUSE=5s,27s 'tolerate partial-partitions\nat 1s bridge follower for 26s\nend 30s'
real tolerated-fails REFUSE=5s,27s 'at 1s bridge follower for 26s\nend 30s' --promised all
real rejoined-fails HANG=4s,55s 'at 1s leave n2 for 2s\nend 5s' --system described
derived rejoined-unready-fails rejoined-fails '.faults[0].undone_ns = (55 | s)'
derived rejoined-late-excused rejoined-unready-fails '.faults[0].rejoined_ns.n2 = (54 | s)'
real final-reads-fails REFUSE=6s,1h 'at 1s crash follower for 1s\nend 5s'
derived final-reads-one-at-a-time-excused final-reads-fails '.final_reads.one_at_a_time = true | .bounds.client_ns = (600 | s)'
derived unforwarded-excused majority-down-fails '.interruptions = [{from_ns: (10 | s), to_ns: (20 | s)}]'
derived unforwarded-fails majority-down-fails '.interruptions = [{from_ns: (1 | s), to_ns: (6 | s)}]'
derived slow-platform-excused majority-down-fails '.failed.slow = "the engine gave no answer"'
derived slow-platform-fails classic-local-read '.failed.slow = "the engine gave no answer"'
derived failed-power-cut-excused classic-reply-before-fsync '.failed.disk = "the disk gave no answer"'
derived unhealed-excused majority-down-fails '.healed.problems = ["n3 is still paused"]'
derived unhealed-fails classic-local-read '.healed.problems = ["n3 is still paused"]'
derived overload-excused majority-down-fails '.overload = {load: 45, cores: 2}'
derived overload-fails classic-local-read '.overload = {load: 45, cores: 2}'
derived broken-run-excused classic-local-read '.failed.run = "the client program has ended"'

# The rules of package exits.
real exit-kill-excused NONE=1 'at 1s crash n2 for 1s\nend 5s'
real exit-stop-injected NONE=1 'at 1s crash n2 signal=TERM for 1s\nend 5s'
real exit-stop-undeclared-fails ON_TERM=exit 'at 1s crash n2 signal=TERM for 1s\nend 5s'
real exit-stuck-excused ON_TERM=ignore 'at 1s crash n2 signal=TERM for 1s\nend 5s'
real exit-disk-error-excused NONE=1 'at 1s disk-error n2 for 3s\nend 6s'
real exit-disk-error-fails EXIT=5s,5.1s 'at 1s disk-error n3 for 3s\nend 6s'
real exit-held-sync-undeclared-fails EXIT=8s,8.1s 'at 1s disk-hang n2 for 8s\nend 11s'
real exit-held-sync-fails EXIT=13s,13.1s 'at 1s disk-hang n2 for 3s\nend 14s'
real exit-removal-undeclared-fails EXIT=5s,5.1s 'at 1s leave n2 for 4s\nend 8s'
real exit-removal-fails EXIT=5s,5.1s 'at 1s leave n3 for 4s\nend 8s'
real exit-declared-excused EXIT=5s,5.1s 'end 6s' --exits 'giving up'
real exit-declared-fails EXIT=5s,5.1s 'end 6s' --exits 'other words'
derived exit-kill-fails exit-kill-excused '.exits.all[0].code = 139'
derived exit-stop-fails exit-stop-undeclared-fails '.exits.all[0].code = 139'
derived exit-stuck-fails exit-stuck-excused '.exits.all[0].code = 139'

# In exit-stop-undeclared-fails, n2 has exited with the code 3, and the lab has started it again. These runs give that exit another cause.
cause() { echo ".exits.causes = [{kind: \"$1\", node: \"n2\", from_ns: (1 | s), to_ns: (${2:-4} | s)}]"; }
for kind in no-room no-memory damage; do
  derived "exit-$kind-excused" exit-stop-undeclared-fails "$(cause $kind)"
done
for kind in old-build starting; do
  derived "exit-$kind-undeclared-fails" exit-stop-undeclared-fails "$(cause $kind)"
done
for kind in no-memory damage; do
  derived "exit-$kind-fails" exit-stop-undeclared-fails "$(cause $kind 2)"
done
derived exit-no-room-fails exit-stop-undeclared-fails "$(cause no-room 2) | .exits.all[0] += {code: 139, at_ns: (8 | s)}"
derived exit-starting-excused exit-stop-undeclared-fails "$(cause starting) | .exits.all[0].line = \"failed to join the cluster\""
derived exit-joining-excused exit-stop-undeclared-fails "$(cause joining) | .exits.all[0].line = \"failed to join the cluster\""
derived exit-mistake-excused exit-stop-undeclared-fails "$(cause mistake) | .exits.all[0].code = 1"
derived exit-mistake-fails exit-stop-undeclared-fails "$(cause mistake)"
derived exit-joining-fails exit-stop-undeclared-fails "$(cause joining)"

# Reports in logs.
real log-network-excused 'SAY=Exception_in_thread_"peer"_java.net.SocketException:_Connection_reset' 'at 1s partition n2 for 4s\nend 7s'
real log-network-fails 'SAY=Exception_in_thread_"peer"_java.lang.IllegalStateException:_no_entry' 'at 1s partition n2 for 4s\nend 7s'
real log-network-without-fault 'SAY=Exception_in_thread_"peer"_java.net.SocketException:_Connection_reset' 'end 7s'
real log-disk-excused 'SAY=panic:_write_/data/log:_input/output_error' 'at 1s disk-error n2 for 500ms\nend 7s'
real log-disk-before-fault 'SAY=panic:_write_/data/log:_input/output_error' 'at 1s disk-slow n2 for 1s\nat 4s disk-error n2 for 3s\nend 8s'
real log-disk-fails 'SAY=panic:_write_/data/log:_input/output_error' 'at 1s disk-error n3 for 4s\nend 7s'

# The explanations of these runs are pinned by their golden files.
told() {
  printf 'load clients=3 keys=4 rate=24\n%b\n' "$3" >"$1.txt"
  record "$1" --system described --schedule "$1.txt" --node-env "$2"
}
told story-stale-read-of-unanswered-put 'STALE=3s,4s UNSURE=1' 'end 4s'
told story-stale-read-before-faults STALE=1s,2s 'at 2s partition leader for 2s\nat 5s crash leader for 1s\nend 7s'
told story-stale-read-and-panic 'STALE=1s,2s SAY=panic:_quokka' 'end 5s'
record story-read-through-the-log deposed-leader --system logged --keys 1 --node-env MISTAKE=ack-by-index
record story-counter-misses-an-addition deposed-leader --system example --workload counter --node-env MISTAKE=local-read
told story-refusal-after-sigterm ON_TERM=deny 'at 1s crash leader signal=TERM for 2s\nend 4s'
