package containers

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"raftlab/chaos/internal/e2e"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/labtest/effects"
	"raftlab/internal/testenv"
)

func TestEtcdRunsAsLocalProcesses(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	etcd := os.Getenv("RAFTLAB_ETCD")
	if etcd == "" {
		testenv.Require(t, errors.New("RAFTLAB_ETCD does not name an etcd binary; `make etcd` builds bin/etcd"))
	}

	out := t.TempDir()
	got := e2e.Invoke(t, "run", "partition-minority", "--system", "etcd", "--backend", "process", "--binary", etcd, "--out", out)
	t.Log(got)
	effects.Want(t, filepath.Join(out, "latest"))
}

// A count ends both hunts, so the speed of the machine decides neither.
func TestAHuntOfRealProcessesFailsOnlyWithAPlantedBug(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	hunt := func(flags ...string) e2e.Output {
		args := []string{"hunt", "--backend", "process", "--faults", "partition", "--workload", "registers", "--not-promised", "availability",
			"--for", "30m", "--parallel", "1", "--seed", "1", "--out", t.TempDir()}
		return e2e.InvokeIn(t, ".", nil, append(args, flags...)...)
	}

	correct := hunt("--count", "3")
	if correct.Code != verdict.ExitPass && correct.Code != verdict.ExitUnknown {
		t.Errorf("the correct raftd has the result %+v", correct)
	}
	planted := hunt("--count", "20", "--until-fail", "--mutant", "local-read")
	if planted.Code != verdict.ExitFail {
		t.Errorf("with a planted bug, got %+v, want FAIL", planted)
	}
}
