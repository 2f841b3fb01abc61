package launch

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sync/errgroup"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
	"raftlab/internal/testenv"
)

// lacking prepares a run in containers, and simulates a machine without /dev/fuse.
func lacking(t *testing.T, line string) *Flags {
	t.Helper()
	_, err := docker.FindImage(t.Context(), raftkv.DefaultImage)
	testenv.Require(t, err)
	f := parsed(t, line+" --backend docker --out "+t.TempDir())
	f.fuse = "/dev/no-such-fuse"
	return f
}

// If disk faults are not supported, the lab must refuse the run before it starts, instead of skipping the faults later.
func TestARunWithUnsupportedDiskFaultsIsRefusedBeforeItStarts(t *testing.T) {
	p, err := lacking(t, "hung-disk").Plan()
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err = p.Build(t.Context(), io.Discard, nil); !errors.Is(err, harness.ErrUnsupported) || errors.Is(err, control.ErrOption) {
		t.Fatalf("without /dev/fuse, Build returned %v; want a refusal that does not blame the user", err)
	}
	for _, want := range []string{"the fault disk-hang leader is not possible here", "no /dev/no-such-fuse", "modprobe fuse", "raftlab doctor"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%q is missing in %q", want, err)
		}
	}
	if entries, _ := os.ReadDir(p.Out); len(entries) != 0 {
		t.Errorf("a run directory exists, although the run could not start: %v", entries)
	}
	if _, err := lacking(t, "default --faults disk-hang").Plan(); !errors.Is(err, harness.ErrUnsupported) {
		t.Errorf("with an unsupported fault in --faults, Plan returned %v; want a refusal", err)
	}
}

func TestTheScenarioEverythingReportsUnsupportedDiskFaults(t *testing.T) {
	p, err := lacking(t, "everything").Plan()
	if err != nil {
		t.Fatal(err)
	}
	said := printed(p)
	if !strings.Contains(said, "disk-hang") || !strings.Contains(said, "power-cut: docker: the lab cannot inject disk faults with this Docker daemon") {
		t.Errorf("the dry run must succeed and list disk-hang and power-cut as unsupported:\n%s", said)
	}
	for line := range strings.Lines(said) {
		if strings.HasPrefix(line, "at ") && (strings.Contains(line, "disk-") || strings.Contains(line, "bit-flip") || strings.Contains(line, "power-cut")) {
			t.Errorf("the schedule contains a disk fault, although disk faults are not supported: %s", line)
		}
	}
}

// An engine that hangs answers only after seconds, so a schedule with many faults must not ask it for each fault.
func TestTheLabAsksOnlyOnceWhetherDockerAnswers(t *testing.T) {
	var asked atomic.Int32
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked.Add(1)
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer engine.Close()
	t.Setenv("DOCKER_HOST", "tcp://"+engine.Listener.Addr().String())
	if docker.Available(t.Context()) == nil {
		t.Fatal("the lab accepts an engine that answers only errors")
	}
	once := asked.Swap(0)
	planned(t, "default")
	if got := asked.Load(); got > once {
		t.Errorf("the lab sent %d requests to the engine, want at most %d", got, once)
	}
}

func TestParallelRunsBuildAMissingImageOnce(t *testing.T) {
	testenv.Long(t)
	var built atomic.Int32
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", "1.41")
		w.Header().Set("Content-Type", "application/json")
		switch path := r.URL.Path; {
		case strings.HasSuffix(path, "/_ping"):
		case strings.HasSuffix(path, "/build"):
			built.Add(1)
			fmt.Fprint(w, "{}")
		case strings.HasSuffix(path, "/images/mine:1/json") && built.Load() > 0:
			fmt.Fprint(w, `{"Id": "image"}`)
		default:
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"message": "not found"}`)
		}
	}))
	defer engine.Close()
	t.Setenv("DOCKER_HOST", "tcp://"+engine.Listener.Addr().String())
	var runs errgroup.Group
	for range 2 {
		p := programs{adapter: adapter{name: "mine", image: "mine:1", program: "mine", module: "harness", pkg: "./testdata/kvd"}}
		temp, err := scratch.Make()
		if err != nil {
			t.Fatal(err)
		}
		defer temp.Close()

		runs.Go(func() error {
			_, err := p.findImage(t.Context(), &setup{temp: temp})
			return err
		})
	}
	if err := runs.Wait(); err != nil || built.Load() != 1 {
		t.Errorf("two runs built the image %d times, want once; error %v", built.Load(), err)
	}
}

func TestEachRunOfAHuntRenewsTheSharedImage(t *testing.T) {
	var tagged atomic.Int32
	engine := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Api-Version", "1.41")
		if strings.HasSuffix(r.URL.Path, "/images/raftlab/raftd:1/tag") {
			tagged.Add(1)
		}
		fmt.Fprint(w, "{}")
	}))
	defer engine.Close()
	t.Setenv("DOCKER_HOST", "tcp://"+engine.Listener.Addr().String())
	t.Setenv(BuiltVariable, t.TempDir())
	temp, err := scratch.Make()
	if err != nil {
		t.Fatal(err)
	}
	defer temp.Close()

	for run := range int32(2) {
		s := &setup{temp: temp}
		_, err := s.imageOnce(t.Context(), "image", func() (string, error) { return "raftlab/raftd:1", nil })
		if err != nil || tagged.Load() != run+1 {
			t.Errorf("after run %d, the image was tagged %d times (error: %v)", run+1, tagged.Load(), err)
		}
	}
}
