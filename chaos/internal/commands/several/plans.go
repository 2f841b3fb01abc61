package several

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"raftlab/chaos/internal/batch"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/launch"
	"raftlab/internal/sets"
)

// Plans returns a plan for each scenario on each system. All have the seed of the first.
func Plans(f launch.Flags, scenarios []string) ([]*launch.Plan, error) {
	systems := strings.Split(f.System, ",")
	if len(systems) > 1 && cmp.Or(f.Image, f.Binary, f.OldImage, f.OldBinary, f.Mutant, f.Compose, f.Project) != "" {
		return nil, exit.Usage("--system %s lists several systems, "+
			"so --image, --binary, --image-old, --binary-old, --mutant and --compose cannot be used", f.System)
	}
	if isFolder(f.ScheduleFile) {
		return planFolder(f)
	}
	if len(scenarios) == 0 {
		scenarios = []string{""} // see Flags.Plan
	}

	f.Reused = f.Reused || len(scenarios) > 1
	var plans []*launch.Plan
	for _, f.Scenario = range scenarios {
		for _, f.System = range systems {
			p, err := f.Plan()
			if err != nil {
				return nil, err
			}
			plans = append(plans, p)
			if p.Schedule.Seeds == 0 { // --seed would select a single run of a saved schedule
				f.Seed = fmt.Sprint(p.Schedule.Seed)
			}
		}
	}
	return plans, nil
}

func isFolder(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func isSchedule(path string) bool {
	return strings.EqualFold(filepath.Ext(path), ".txt") && !strings.HasPrefix(filepath.Base(path), ".") && !isFolder(path)
}

// SchedulesIn returns the paths of the schedules in a folder.
func SchedulesIn(dir string) ([]string, error) {
	files, err := os.ReadDir(dir)
	paths := sets.Map(files, func(file os.DirEntry) string { return filepath.Join(dir, file.Name()) })
	return sets.Filter(paths, isSchedule), err
}

// NameOf returns the name that a run of a saved schedule has in a table.
func NameOf(file string) string { return strings.TrimSuffix(filepath.Base(file), filepath.Ext(file)) }

// planFolder returns the plans for each schedule in the folder that --schedule names. Each keeps its seed, and has the name of its file.
func planFolder(f launch.Flags) (plans []*launch.Plan, _ error) {
	dir := f.ScheduleFile
	files, err := SchedulesIn(dir)
	if err != nil {
		return nil, exit.Usage("--schedule: %w", err)
	}

	for _, f.ScheduleFile = range files {
		ofFile, err := Plans(f, nil)
		if err != nil {
			return nil, err
		}
		for _, p := range ofFile {
			p.Scenario = NameOf(f.ScheduleFile)
		}
		plans = append(plans, ofFile...)
	}

	if len(plans) == 0 {
		return nil, exit.Usage("--schedule: %s has no *.txt files; a hunt writes one per finding to its findings directory", dir)
	}
	return plans, nil
}

// Requests returns `count` tries of each plan.
func Requests(plans []*launch.Plan, count int, seeding batch.Seeding) []batch.Request {
	return batch.Repeated(sets.Map(plans, batch.Of), count, seeding)
}

// Seeding returns the seeding of --count, which depends on the value of --seed.
func Seeding(seed string) batch.Seeding {
	if seed != "" {
		return batch.SameSeed
	}
	return batch.NewSeeds
}
