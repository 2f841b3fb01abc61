package chaostest_test

import (
	"context"
	"flag"
	"io"
	"net"
	"net/http"
	"net/rpc"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/testenv"
)

// mistake selects what the store of TestStore does wrong. The other tests run this test program again with a mistake.
const mistake = "RAFTLAB_TEST_MISTAKE"

// honestSeed is the first seed of runs with many seeds. With this seed, the store with the mistake "default seed" loses no writes.
const honestSeed = "100"

var _ = flag.String("own", "", "stands for a flag of a user's test")

func TestStore(t *testing.T) {
	test := chaos.Test{
		System: &httpkv.System{}, Nodes: 1, Backend: virtual.Backend{Run: store}, Out: os.Getenv("RAFTLAB_TEST_OUT"),
		Schedule: chaostest.Schedule(t, "seed 7\nat 1s pause n1 for 500ms\nat 2s pause n1 for 500ms\nend 3s"),
	}
	switch os.Getenv(mistake) {
	case "unconnected":
		test.Nodes, test.StartTimeout = 2, 5*time.Second
	case "net/rpc":
		test.Backend = virtual.Backend{Run: store, Buffer: 1 << 10}
	case "once": // only the first run of the first seed loses writes
		if os.Getenv(chaostest.SeedVariable) == "7" && os.Mkdir(filepath.Join(test.Out, "ran"), 0o755) == nil {
			t.Setenv(mistake, "default seed")
		}
	case "fixed seed":
		t.Setenv(chaostest.SeedVariable, "7")
	case "default seed": // as in package node/virtual
		if os.Getenv(chaostest.SeedVariable) == "" {
			t.Setenv(chaostest.SeedVariable, honestSeed)
		}
	case "seed 0":
		t.Setenv(chaostest.SeedVariable, "0")
		test.Schedule = schedule.Schedule{}
	case "panic":
		test.Schedule.Seed = 0
	case "scenarios": // the store keeps its data in memory
		test.Schedule = schedule.Schedule{Seed: 7}
		chaostest.Scenarios(t, func(*testing.T) chaos.Test {
			test.System = &httpkv.System{}
			return test
		}, strings.Fields(os.Getenv("RAFTLAB_TEST_SCENARIOS"))...)
		return
	case "interrupt":
		test.Schedule.End = 10 * time.Minute
	case "idle": // each of the many seeds waits for its interrupt, without a processor
		if flag.Lookup("seeds").Value.String() == "1" {
			time.Sleep(time.Minute)
		}
	}
	if chaostest.Virtual(t, test).Interrupted {
		time.Sleep(time.Minute) // the interrupt must end the program
	}
}

// The lab extends a fault if elections are slow. Clients must still use the store for the planned time after the fault.
func TestTheTimeAfterAnExtendedFaultIsAsLongAsPlanned(t *testing.T) {
	result := chaostest.Virtual(t, chaos.Test{
		System: &httpkv.System{}, Nodes: 1, Backend: virtual.Backend{Run: store}, Out: t.TempDir(), Pace: harness.Pace{Election: 6 * time.Second},
		Schedule: chaostest.Schedule(t, "seed 7\nat 1s pause n1 for 1s\nend 5s"),
	})
	text, err := os.Open(filepath.Join(result.Dir, chaos.ExecutedFile))
	if err != nil {
		t.Fatal(err)
	}
	defer text.Close()
	executed, err := schedule.ParseSchedule(text)
	if err != nil || executed.Events[0].For < 4*time.Second || executed.Quiet() < 3*time.Second {
		t.Errorf("the run executed this schedule, want a pause of at least 4s, and 3s after it (error %v):\n%s", err, executed)
	}
}

func store(ctx context.Context, self *virtual.Node) error {
	listener, err := self.Listen("tcp", self.Address)
	if err != nil {
		return err
	}
	wrong := os.Getenv(mistake)
	switch wrong {
	case "panic":
		go panic("a bug")
	case "interrupt":
		time.AfterFunc(time.Second, func() { syscall.Kill(os.Getpid(), syscall.SIGINT) })
	case "net/rpc":
		if err := callWithoutAnswers(ctx, self); err != nil {
			return err
		}
	case "shutdown waits":
		defer ignoreTheContext()
	case "shutdown locks":
		defer lockedShutdown()
	case "context":
		for range 3 {
			go ignoreTheContext()
		}
	case "lock":
		for range 3 {
			go func() { <-ctx.Done() }() // not the owner of the lock
		}
	}
	loses := wrong == "default seed" && os.Getenv(chaostest.SeedVariable) != honestSeed
	var mu sync.Mutex
	values := map[string]string{}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		value, err := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err != nil:
		case wrong == "lock":
			time.Sleep(time.Millisecond)
		case wrong == "socket":
			waitForRealSocket()
		case wrong == "busy":
			neverWait()
		case wrong == "unconnected" && r.Method != http.MethodGet:
			http.Error(w, "no majority has the write", http.StatusInternalServerError)
			return
		}
		old, found := values[r.URL.Path]
		switch {
		case r.Method == http.MethodGet && !found:
			http.NotFound(w, r)
		case r.Method == http.MethodGet:
			io.WriteString(w, old)
		case r.Method == http.MethodDelete:
			delete(values, r.URL.Path)
		case !loses || len(values) < 5:
			values[r.URL.Path] = string(value)
		}
	})}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	return server.Serve(listener)
}

// waitForRealSocket waits for a connection that never comes.
func waitForRealSocket() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err == nil {
		_, _ = listener.Accept()
	}
}

// callWithoutAnswers sends calls to a port at which nothing reads. Package rpc holds a lock while it writes.
func callWithoutAnswers(ctx context.Context, self *virtual.Node) error {
	if _, err := self.Listen("tcp", ":1"); err != nil {
		return err
	}
	conn, err := self.DialContext(ctx, "tcp", ":1")
	if err != nil {
		return err
	}
	client := rpc.NewClient(conn)
	for range 2 {
		go client.Call("Peer.Append", make([]byte, 2<<10), new(bool))
	}
	return nil
}

func lockedShutdown() {
	var mu sync.Mutex
	mu.Lock()
	go func() { mu.Lock(); defer mu.Unlock(); ignoreTheContext() }()
	time.Sleep(time.Second)
}

func ignoreTheContext() {
	for {
		time.Sleep(time.Second)
	}
}

// neverWait looks to the runtime like an endless loop, but needs no processor.
func neverWait() {
	var pipe [2]int
	if syscall.Pipe(pipe[:]) == nil {
		_, _ = syscall.Read(pipe[0], make([]byte, 1))
	}
}

// again runs TestStore in another process with a mistake, and returns its output and the directory with its reports. An argument that does
// not begin with a minus sign is an environment variable.
func again(t *testing.T, wrong string, arguments ...string) (output, out string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	out = t.TempDir()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestStore$", "-test.v")
	cmd.Env = append(os.Environ(), mistake+"="+wrong, "RAFTLAB_TEST_OUT="+out, chaostest.SeedVariable+"=")
	for _, argument := range arguments {
		if strings.HasPrefix(argument, "-") {
			cmd.Args = append(cmd.Args, argument)
		} else {
			cmd.Env = append(cmd.Env, argument)
		}
	}
	text, err := cmd.CombinedOutput()
	if wrong != "" && wrong != "context" && err == nil {
		t.Errorf("the test passed although the store has the mistake %q:\n%s", wrong, text)
	}
	return string(text), out
}

const honest = chaostest.SeedVariable + "=" + honestSeed

func TestMistakesAreExplained(t *testing.T) {
	testenv.Long(t)
	for name, c := range map[string]struct {
		wrong     string
		arguments []string
		want      string // a regular expression, in which a dot also matches the end of a line
	}{
		"lock":        {"lock", nil, `virtual time is stuck.*Release the lock before the call.*one of these goroutines:\s+goroutine \d+ \[sleep.*repeat: RAFTLAB_SEED=7 `},
		"socket":      {"socket", nil, `virtual time is stuck.*real socket.*waitForRealSocket`},
		"busy":        {"busy", []string{"-test.timeout=10s"}, `virtual time is stuck.*must return when its context ends:\s+goroutine \d+ \[syscall.*neverWait`},
		"context":     {"context", nil, `Make them return when the context ends:\s+goroutine [^\n]*\s+time.Sleep[^\n]*\n[^\n]*\s+\S+ignoreTheContext.*and 2 more.*--- PASS`},
		"panic":       {"panic", nil, `RAFTLAB_SEED=\d+\n.*panic: a bug`},
		"interrupt":   {"interrupt", []string{"-test.v=false"}, `UNKNOWN: interrupted.*report: `},
		"unconnected": {"unconnected", nil, `got UNKNOWN.*no node has connected to another; connect with Node.DialContext`},

		"full connection":      {"net/rpc", nil, `virtual time is stuck.*raise virtual.Backend.Buffer.*one of these goroutines:.*\(\*Conn\).Write`},
		"endless shutdown":     {"shutdown waits", nil, `fails the check "nothing left behind".*got FAIL: nothing left behind.*all other checks passed, including the data checks`},
		"shutdown with a lock": {"shutdown locks", nil, `one of these goroutines:\s+goroutine [^\n]*\s+time.Sleep[^\n]*\n[^\n]*\s+\S+lockedShutdown.*got UNKNOWN.*all other checks passed.*report: `},

		"a scenario has a story":    {"scenarios", []string{"-test.run=^TestStore$/full-restart"}, `got FAIL.*title .*events .*repeat: .*--- FAIL: TestStore/full-restart`},
		"only unfit scenarios":      {"scenarios", []string{"-test.run=^TestStore$/figure-8"}, `not covered: needs.*nothing was tested.*--- SKIP`},
		"a named scenario must fit": {"scenarios", []string{"RAFTLAB_TEST_SCENARIOS=figure-8"}, `not covered: needs.*--- FAIL: TestStore/figure-8`},
		"a misspelt scenario":       {"scenarios", []string{"RAFTLAB_TEST_SCENARIOS=figure8"}, `did you mean figure-8`},

		"unknown seeds are counted": {"unconnected", []string{"-seeds=3"}, `0 seeds passed and 3 ended UNKNOWN, from 7 to 9.*UNKNOWN seed is 7:.*no node has connected`},
		"a panic is not shrunk":     {"panic", []string{"-seeds=2"}, `no smaller schedule: the lab shrinks only failed runs`},
		"seed does not repeat":      {"once", []string{"-seeds=2"}, `the seed does not repeat its run: the seed failed in the same way in 0 of 3 repetitions`},
		"fixed seed":                {"fixed seed", []string{"-seeds=2"}, `seed 8: the test used a different seed`},
		"seed 0":                    {"seed 0", nil, `RAFTLAB_SEED=0 cannot repeat`},
		"no seeds":                  {"none", []string{"-seeds=0"}, `-seeds is 0; it must be at least 1`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if output, _ := again(t, c.wrong, c.arguments...); !regexp.MustCompile("(?s)" + c.want).MatchString(output) {
				t.Errorf("the output does not match %s:\n%s", c.want, output)
			}
		})
	}
}

func TestTheLabSaysWhatItWaitsForBeforeItGivesUp(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	output, _ := again(t, "busy", "-test.timeout=40s")
	if !regexp.MustCompile(`(?s)has not advanced for 5s.*neverWait.*virtual time is stuck`).MatchString(output) {
		t.Errorf("the output does not name the code after 5s:\n%s", output)
	}
}

func TestSeedsThatPassLeaveNoFiles(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	output, out := again(t, "", honest, "-seeds=3")
	if left, _ := os.ReadDir(out); !strings.Contains(output, "3 seeds passed") || len(left) > 0 {
		t.Errorf("want 3 seeds and no files, got the files %v and this output:\n%s", left, output)
	}
}

// Some editors run tests with this timeout.
func TestARunFitsIntoATimeoutOf30Seconds(t *testing.T) {
	t.Parallel()
	if output, _ := again(t, "", "-test.timeout=30s"); !strings.Contains(output, "--- PASS") {
		t.Errorf("the test has not passed:\n%s", output)
	}
}

func TestTheCommandThatRepeatsARunHasItsScheduleSeedPackageAndFlags(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "my schedule")
	if err := os.WriteFile(path, []byte("at 1s pause n1 for 500ms\nend 2s"), 0o644); err != nil {
		t.Fatal(err)
	}
	output, _ := again(t, "", honest, chaostest.ScheduleVariable+"="+path, "-own=it's")
	want := "repeat: RAFTLAB_SCHEDULE='" + path + `' RAFTLAB_SEED=100 go test -count=1 -run '^TestStore$' raftlab/chaos/chaostest -args '-own=it'\''s'`
	if !strings.Contains(output, want) {
		t.Errorf("the output does not contain %s:\n%s", want, output)
	}
}

func TestAShortTimeoutOfManySeedsIsExplained(t *testing.T) {
	t.Parallel()
	output, _ := again(t, "idle", "-seeds=100000", "-test.timeout=6s")
	if !strings.Contains(output, "go test -timeout expired before") {
		t.Errorf("the output does not name the timeout:\n%s", output)
	}
}

func TestAFailingSeedIsShrunkAndRepeatable(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	output, out := again(t, "default seed", "-seeds=4")
	_, command, found := strings.Cut(output, "repeat: RAFTLAB_SCHEDULE=")
	if !found || !strings.Contains(output, "the smallest schedule that still fails has 0 faults") || !strings.Contains(output, "in 3 of 3 repetitions") {
		t.Fatalf("the output does not contain a smaller schedule:\n%s", output)
	}
	if reports, _ := filepath.Glob(filepath.Join(out, "*", "2*", "report.html")); len(reports) != 1 {
		t.Errorf("want only the report of the failed seed, got %v", reports)
	}
	words := strings.Fields(command)
	path, seed := strings.Trim(words[0], "'"), words[1]
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, printed, _ := strings.Cut(output, "still fails has"); !strings.Contains(strings.ReplaceAll(printed, "    ", ""), strings.TrimSpace(string(text))) {
		t.Errorf("the printed schedule is not the one in the file, which is:\n%s\nThe output is:\n%s", text, output)
	}
	if output, _ := again(t, "default seed", chaostest.ScheduleVariable+"="+path, seed); !strings.Contains(output, "got FAIL") {
		t.Errorf("the smaller schedule does not fail:\n%s", output)
	}
}
