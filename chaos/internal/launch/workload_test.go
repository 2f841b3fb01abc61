package launch

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/schedule"
	"raftlab/linearizability/judge"
)

func TestARunTakesEachModelOfCheckThatAWorkloadCanTest(t *testing.T) {
	for line := range strings.Lines(judge.Models()) {
		model := strings.Fields(line)[0]
		r := NewFlags().Request
		r.Model = model
		w, err := r.findWorkload(schedule.Schedule{}, model)
		if foreign := model == "mutex" || model == "strings" || model == "linearizable-counter"; (err != nil) != foreign || !foreign && len(w.Checkers) == 0 {
			t.Errorf("the model %s gets the workload %s with the error %v", model, w.Name, err)
		}
	}
}

func TestAFolderNamesTheModelThatItsSystemPromises(t *testing.T) {
	dir := writeFolder(t, strings.Replace(described, "get,put", "get,put,add,read,append", 1)+"\n  model: eventual-set")
	for args, want := range map[string][]string{
		"":                                     {"sets"},
		"--model eventual-registers,final-set": {"registers", "sets"},
	} {
		if got := planned(t, "partition-leader --system "+dir+" "+args).workloads(); !slices.Equal(got, want) {
			t.Errorf("%q: a hunt draws the workloads %v, want %v", args, got, want)
		}
	}
	for args, want := range map[string]string{"--workload lists": "use --workload sets", "--model eventual-sets": "eventual-set?"} {
		if got := dryRun(t, "partition-leader --system "+dir+" "+args); !strings.Contains(got, want) {
			t.Errorf("%q: the output does not contain %q:\n%s", args, want, got)
		}
	}
}

func TestAnUnknownModelIsBlamedOnItsSource(t *testing.T) {
	r := NewFlags().Request
	r.ScheduleFile = filepath.Join(folderWith(t, map[string]string{"s.txt": "model registres\nend 1s\n"}), "s.txt")

	for flag, want := range map[string]string{"": "s.txt: the line model: no workload", "stes": "--model: no workload"} {
		r.Model = flag
		_, err := Resolve(r)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with --model %q, got %v, want %q", flag, err, want)
		}
	}
}
