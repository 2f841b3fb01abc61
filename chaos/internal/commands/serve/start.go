package serve

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"raftlab/chaos/internal/page/report"
)

// Starter starts the runs that a user requests on the web page, one at a time.
type Starter struct {
	// Command starts a run, such as `raftlab run --out runs`. Starter appends the options that the user selects.
	Command []string
	// Options are the fields of the form, except the seed.
	Options []Option

	mu  sync.Mutex
	job *job // the latest run; nil before the first run
}

// Option is a flag or an argument of `raftlab run`. The first of its allowed values is the default. Starter omits a flag that has
// its default value, because some systems refuse flags such as --backend.
type Option struct {
	Name   string // name of the form field
	Flag   string // such as --system; empty for an argument
	Values []string
}

const outputMax = 64 << 10

type job struct {
	Title    string
	Stopping atomic.Bool // true after Stop has sent the signal
	command  *exec.Cmd
	ended    chan struct{} // closed when the run ends

	mu     sync.Mutex
	output []byte
}

// Write appends to the stored output of a run, and removes the oldest part if the output becomes too long.
func (j *job) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.output = append(j.output, b...)
	j.output = j.output[max(0, len(j.output)-outputMax):]
	return len(b), nil
}

func (j *job) Output() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return string(j.output)
}

// Report returns the URL path of the report that the run has named in its output, or an empty string.
func (j *job) Report() string {
	url := ""
	for line := range strings.Lines(j.Output()) {
		if path, found := strings.CutPrefix(line, "report  "); found {
			url = "/runs/" + filepath.Base(filepath.Dir(path)) + "/" + report.FileName
		}
	}
	return url
}

func (j *job) Running() bool {
	select {
	case <-j.ended:
		return false
	default:
		return true
	}
}

// Job returns the latest run, or nil.
func (s *Starter) Job() *job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.job
}

func (s *Starter) arguments(form url.Values) ([]string, error) {
	var arguments []string
	for _, o := range s.Options {
		value := cmp.Or(form.Get(o.Name), o.Values[0])
		if !slices.Contains(o.Values, value) {
			return nil, fmt.Errorf("%s %q is not available; use one of %s", o.Name, value, strings.Join(o.Values, ", "))
		}
		if o.Flag == "" {
			arguments = append(arguments, value)
		} else if value != o.Values[0] {
			arguments = append(arguments, o.Flag, value)
		}
	}

	if seed := form.Get("seed"); seed != "" {
		if _, err := strconv.ParseUint(seed, 10, 63); err != nil {
			return nil, fmt.Errorf("seed %q is not a whole number from 0 to 2^63-1", seed)
		}
		arguments = append(arguments, "--seed", seed)
	}
	return arguments, nil
}

var errBusy = errors.New("another run is in progress; wait for it to finish, or stop it")

func (s *Starter) start(form url.Values) error {
	arguments, err := s.arguments(form)
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.job != nil && s.job.Running() {
		return errBusy
	}

	words := slices.Concat(s.Command, arguments)
	j := &job{Title: strings.Join(arguments, " "), command: exec.Command(words[0], words[1:]...), ended: make(chan struct{})}
	j.command.Stdout, j.command.Stderr = j, j
	// Ctrl-C at the terminal must not reach the run, because Close also sends a signal. If this server is killed, the run continues
	// to its end, so that it heals its faults.
	j.command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := j.command.Start(); err != nil {
		return err
	}

	s.job = j
	go func() {
		defer close(j.ended)
		if err := j.command.Wait(); err != nil && j.command.ProcessState == nil {
			fmt.Fprintln(j, err)
		}
	}()
	return nil
}

// Stop interrupts the current run. After the interrupt, the run heals its faults and writes its report. Stop sends only one signal
// to each run, because a second signal would end the run before it has healed its faults.
func (s *Starter) Stop() {
	if j := s.Job(); j != nil && j.Running() && j.Stopping.CompareAndSwap(false, true) {
		_ = j.command.Process.Signal(syscall.SIGTERM) // an error means that the run has just ended
	}
}

func (s *Starter) Close() {
	s.Stop()
	if j := s.Job(); j != nil {
		<-j.ended
	}
}

func (s *Server) start(w http.ResponseWriter, r *http.Request) {
	r.Body = http.MaxBytesReader(w, r.Body, 4<<10)
	if err := r.ParseForm(); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	switch err := s.config.Starter.start(r.PostForm); {
	case errors.Is(err, errBusy):
		http.Error(w, err.Error(), http.StatusConflict)
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	default:
		http.Redirect(w, r, "/run", http.StatusSeeOther)
	}
}

func (s *Server) stop(w http.ResponseWriter, r *http.Request) {
	s.config.Starter.Stop()
	http.Redirect(w, r, "/run", http.StatusSeeOther)
}

// progress shows the output of the latest run. The browser reloads the page until the run ends.
func (s *Server) progress(w http.ResponseWriter, r *http.Request) {
	j := s.config.Starter.Job()
	if j == nil {
		http.Redirect(w, r, "/", http.StatusSeeOther)
		return
	}
	if j.Running() {
		w.Header().Set("Refresh", "1")
	}
	respond(w, "run", map[string]any{"Job": j, "CSS": style})
}
