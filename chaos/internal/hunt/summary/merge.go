package summary

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/internal/sets"
)

// Merge makes one hunt from its shards, and writes it into the folder `out`. The runs stay in their shards. It returns a
// summary without a verdict if the hunts do not belong together.
func Merge(dirs []string, out string) (Summary, error) {
	shards, err := readShards(dirs)
	if err != nil {
		return Summary{}, err
	}

	sum := Summary{Runs: map[string]int{}, Faults: map[string]Injections{}, Workloads: map[string]int{}}
	sum.Merged = true
	sum.mergedIn = out

	var missing []string
	for i, shard := range shards {
		if shard == nil {
			missing = append(missing, Shard{i + 1, len(shards)}.String())
			continue
		}

		sum.join(*shard)
		if shard.Interrupted && !shard.Merged {
			sum.list().Stopped = append(sum.list().Stopped, fmt.Sprintf("%d/%d", i+1, len(shards)))
		}
		sum.Seed = cmp.Or(sum.Seed, shard.Seed)
		sum.Took = max(sum.Took, shard.Took)
	}
	sum.list().Missing = sets.Union(sum.list().Missing, missing)
	sum.complete()

	sum.Conclude()
	if err := os.MkdirAll(out, 0o755); err != nil {
		return sum, err
	}
	return sum, sum.Write(out)
}

// complete follows the last join. It makes one finding of those that several shards or parts have.
func (s *Summary) complete() {
	if l := s.list(); l != nil {
		l.Complete()
	}

	if s.Table != nil {
		s.Findings = OneForEachBug(oneForEachCheck(s.Table, separated(s.Findings)))
	} else {
		s.Findings = regroup(s.Findings)
	}
}

// readShards returns the shards by their numbers. A missing one is nil.
func readShards(dirs []string) (shards []*Summary, _ error) {
	var first *Summary
	places := map[Shard]string{}

	for _, dir := range dirs {
		s, shard, err := readShard(dir)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", dir, err)
		}
		if first == nil {
			shards = make([]*Summary, shard.Count)
		}
		if first == nil || first.Unstarted != "" { // such a hunt has not seen its project
			first = s
		}

		switch {
		case s.Unstarted == "" && s.project() != first.project():
			return nil, fmt.Errorf("%s tested a different project than %s: %s instead of %s", dir, dirs[0], s.project(), first.project())
		case shard.Count != len(shards):
			return nil, fmt.Errorf("%s is shard %s, but %s is one of %d", dir, shard, dirs[0], len(shards))
		case places[shard] != "":
			return nil, fmt.Errorf("%s and %s are both shard %s; pass each shard once", places[shard], dir, shard)
		}
		places[shard] = dir
		shards[shard.Number-1] = s
	}
	return shards, nil
}

func readShard(dir string) (*Summary, Shard, error) {
	var shard Shard
	s, err := Read(dir)
	switch {
	case err != nil:
		return nil, shard, err
	case s.list() == nil || s.Table != nil && s.Table.BeforeLedger:
		return nil, shard, fmt.Errorf("cannot merge a hunt from an earlier release, or one without a list; its summary is %s", filepath.Join(dir, PageFile))
	}

	for _, f := range withFollowers(s.Findings) {
		for _, v := range append([]*Finding{f}, f.Variants...) {
			v.moveRepeat(dir)
		}
	}
	for _, run := range s.RunDirs() { // the shard may come from another machine
		if match := ownRun.FindStringSubmatch(filepath.Clean(*run)); match != nil {
			*run = filepath.Join(dir, match[1])
		}
	}
	err = shard.Set(cmp.Or(s.list().Shard, "1/1"))
	return &s, shard, err
}

// ScheduleFile is beside the directory of a run.
const ScheduleFile = "schedule.txt"

// moveRepeat lets the command of a finding name the files of a hunt that is now in dir.
func (f *Finding) moveRepeat(dir string) {
	run := filepath.Clean(f.Dir)
	match := ownRun.FindStringSubmatch(run)
	if match == nil {
		return
	}

	if f.Send != "" {
		f.Send = filepath.Join(dir, filepath.Base(f.Send))
	}

	former := strings.TrimSuffix(run, match[1])
	for _, file := range []string{filepath.Join(filepath.Dir(match[1]), ScheduleFile), application.BaselineFile} {
		word := func(hunt string) string { return " " + humanize.Quoted(filepath.Join(hunt, file)) }
		f.Repeat = strings.Replace(f.Repeat, word(former), word(dir), 1)
	}
}

// project is equal for the shards of one hunt.
func (s *Summary) project() string {
	if s.Table == nil {
		return fmt.Sprintf("the cluster %s (backend %s)", s.System, s.Backend)
	}

	parts := slices.Concat(slices.Sorted(slices.Values(s.Table.Services)), s.Table.Invariants)
	return fmt.Sprintf("%s with %s (backend %s)", s.System, humanize.List(parts), s.Backend)
}

// oneForEachCheck joins the findings of shards. It chooses the example as a ledger does.
func oneForEachCheck(t *apptable.Table, all []*Finding) (joined []*Finding) {
	ranks := map[string][]int{}
	for _, c := range t.Cells {
		ranks[c.Name()] = ledger.ExampleRank(c.FirstPass, c.Place(), c.Position)
	}
	rank := func(f *Finding) []int {
		switch {
		case f.Alone:
			return append([]int{1}, ranks[f.Entries[0]]...)
		case f.Faultless && f.Standing == Confirmed:
			return []int{0}
		}
		return []int{2, -int(f.weight())}
	}
	slices.SortStableFunc(all, func(a, b *Finding) int { return slices.Compare(rank(a), rank(b)) })

	for _, f := range all {
		i := slices.IndexFunc(joined, func(other *Finding) bool { return other.Symptom == f.Symptom })
		if i < 0 {
			joined = append(joined, f)
			continue
		}

		example := joined[i]
		example.count(f)
		if f.Standing == example.Standing && !example.Faultless {
			example.Step = cmp.Or(example.Step, f.Step)
			example.Entries = sets.Union(example.Entries, f.Entries)
			example.Losing = sets.Union(example.Losing, f.Losing)
			slices.SortStableFunc(example.Entries[min(1, len(example.Entries)):], func(a, b string) int { return slices.Compare(ranks[a], ranks[b]) })
		}
	}
	return joined
}

// RunDirs returns the fields that name the directory of a run.
func (s *Summary) RunDirs() (dirs []*string) {
	all := withFollowers(s.Findings)
	for _, f := range s.Findings {
		all = append(all, f.Variants...)
	}

	for _, f := range all {
		dirs = append(dirs, &f.Dir, &f.FirstDir)
		for i := range f.Below {
			dirs = append(dirs, &f.Below[i].Dir)
		}
		if f.Ordinary != nil {
			dirs = append(dirs, &f.Ordinary.Dir)
		}
	}
	for i := range s.Regressions {
		dirs = append(dirs, &s.Regressions[i].Dir)
	}
	for i := range s.Warnings {
		dirs = append(dirs, &s.Warnings[i].Dir)
	}
	for i := range s.Undecided {
		dirs = append(dirs, &s.Undecided[i].Dir)
	}
	if s.Table != nil {
		dirs = append(dirs, &s.Table.FirstRun)
		for i := range s.Table.Suspicions {
			dirs = append(dirs, &s.Table.Suspicions[i].Dir)
		}
	}
	return dirs
}
