package summary

import (
	"slices"

	"raftlab/internal/sets"
)

// OneForEachBug gets a finding for each check of an application, and numbers those that remain. One moves below the confirmed finding that it
// follows, unless it also fails under an entry that this one lacks. It stays a check of its own in known.yml.
func OneForEachBug(all []*Finding) (leaders []*Finding) {
	leaderOf := func(f *Finding) *Finding {
		i := slices.IndexFunc(all, func(other *Finding) bool {
			hasAllEntries := len(f.Entries) > 0 && len(sets.Except(f.Entries, other.Entries)) == 0
			return other.Symptom == f.Follows && other.Follows == "" && other.Confirmed() && hasAllEntries
		})
		if i < 0 {
			return nil
		}
		return all[i]
	}

	for _, f := range all {
		leader := leaderOf(f)
		if leader == nil {
			f.Number = len(leaders) + 1
			leaders = append(leaders, f)
			continue
		}
		leader.Followers = append(leader.Followers, f)
		leader.Checks = sets.Union(leader.Checks, f.Checks)
	}
	return leaders
}

// withFollowers returns a finding for each check.
func withFollowers(leaders []*Finding) (all []*Finding) {
	for _, f := range leaders {
		all = append(append(all, f), f.Followers...)
	}
	return all
}

// separated undoes OneForEachBug.
func separated(leaders []*Finding) []*Finding {
	all := withFollowers(leaders)
	for _, f := range leaders {
		if len(f.Followers) > 0 {
			f.Checks = []string{f.Symptom}
			f.Followers = nil
		}
	}
	return all
}
