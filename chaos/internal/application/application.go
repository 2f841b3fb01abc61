// Package application describes a compose project whose services are no equal nodes, such as an API with a database and a worker, and
// what the lab has seen of it.
//
// The lab compares such a project with itself. It first watches the project without faults, and writes down a Baseline: how long each
// container needs to start, how its ports answer, whether it restarts, what it logs, and which connections it uses by itself. After each
// fault, the baseline must come back, and the user's load and invariants must succeed.
//
// Package watch looks at the live containers, and returns a Record. The judge evaluates only this record.
//
// # What a PASS can miss
//
// harness/docs/guides/applications.md has the usual gaps. These are rarer:
//
//   - The checks of lost and doubled work ignore the writes to a queue, an outbox or a cache, and those with a name such as audit, log,
//     session or stats. They cannot tell whether a repeated POST is idempotent, or whether a nightly sweeper would repair a job.
//   - A hunt runs a health check only when it needs the result, so it misses one that fails only for a moment. The random faults after the
//     list run with all checks at their full rate.
//   - If a request reads 40 rows and then writes one, the list has a fault at only one of these reads. A hunt with --for, and without
//     --until, tries them all after the list.
//   - Without an invariant, the lab follows a write to MongoDB only if it gets a reply, and has the id of a request in itself, its reply or
//     its transaction. An update by ObjectId alone has none. The driver must be for MongoDB 3.6 or later.
//   - An idle connection that does not come back is only a suspicion, because a pool may wait for its next request. A load decides it.
//   - A write that only an empty store needs, such as a migration, does not come again at a restart, so its entry is inconclusive. A
//     container that ends by itself, such as a job migrate, gets no faults.
//   - The login of a pooled connection is no step. So the hunt misses a client that breaks if one reply of a reconnect comes late, or if
//     that connection closes again.
//
// # Commands
//
//   - If a working directory is read-only, the files of a command are in /raftlab-files, and the lab changes their names in the command.
//   - The lab keeps a small process of its own in the containers, /raftlab-files/.lab. If it ends during a check, the check runs again. So
//     a check should only read.
//   - A load has no time limit, but the lab kills a copy that still hangs long after a heal.
package application

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/text/suggest"
)

// System describes an application. A run recognises it with harness.Capability.
type System struct {
	Title string
	Dir   string // has the compose file, and the files that commands name
	Load  []Command
	Rules []Rule
	Setup []Command // run once, before the load
	// Outside has the services that stand for those of other companies. The lab neither stops nor judges them.
	Outside []string
	// Harmless matches the lines that only look like runtime errors. The run sets it, and it may be nil.
	Harmless *regexp.Regexp

	Probes []Probe
	// StartWithin is the longest wait for a published port, a health check or a job. Zero selects the default.
	StartWithin time.Duration
	// Baseline is that of an earlier run. Without one, the run watches the project before its first fault, for at least IdleMin.
	Baseline *Baseline
	IdleMin  time.Duration
	// ListsSteps makes the run list the steps of the load, unless the baseline has them. FormerSteps are those of the version of the project
	// with which the run is compared, or nil.
	ListsSteps  bool
	FormerSteps *steps.Catalog
	Regression  Regression // zero unless the schedule names a check
	// Overtime is that of a replayed run: see Record. In a hunt, the Guide decides it.
	Overtime time.Duration

	Guide  Guide             // nil outside of a hunt
	Advise func(text string) // tells the user something while the run goes on; may be nil
}

// Command is a program of the user, and the service in whose image it runs.
type Command struct {
	Service string   `json:"service"`
	Request string   `json:"request,omitempty"` // the name of this part of the load; empty for a single one without a name
	Args    []string `json:"-"`                 // for the container only, because they contain the values of variables
	Written []string `json:"args"`              // as in the compose file
}

// String returns the command as the user has written it.
func (c Command) String() string {
	if len(c.Written) == 3 && c.Written[0] == "/bin/sh" && c.Written[1] == "-c" {
		return c.Written[2]
	}
	return fmt.Sprintf("%q", c.Written)
}

// LoadServices returns the services beside which a load runs.
func LoadServices(load []Command) (services []string) {
	for _, c := range load {
		services = sets.With(services, c.Service)
	}
	return services
}

// Rule is an invariant.
type Rule struct {
	Name       string `json:"name"`
	Eventually bool   `json:"eventually,omitempty"` // it must hold only after the load has stopped
	Command
}

func (s *System) Name() string { return s.Title }

// StopsWithAnyCode tells the faults that an exit code such as 2 proves a stop. A Go program without a handler ends with this code if it is
// the first process of its container (dieFromSignal in Go's runtime).
func (*System) StopsWithAnyCode() {}

// HasSteps tells the fault `step` that it is possible.
func (*System) HasSteps() {}

// HasLoad tells the fault `burst` whether it is possible.
func (s *System) HasLoad() bool { return len(s.Load) > 0 }

func (*System) Spec(harness.Node, []harness.Node) harness.Spec { return harness.Spec{} }

// Ready accepts any node, because package watch decides what works.
func (*System) Ready(context.Context, string) error { return nil }

func (s *System) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return nil, fmt.Errorf("%w: %s is an application, which has no client", harness.ErrUnsupported, s.Title)
}

// InServices returns the commands that run in the containers of the services.
func (s *System) InServices() []Command {
	commands := slices.Clone(s.Setup)
	for _, rule := range s.Rules {
		commands = append(commands, rule.Command)
	}
	return commands
}

// Fits returns an error if a command names none of these services.
func (s *System) Fits(services []string) error {
	const lacks = "%w: x-raftlab has a command for the service %q, which is not in the project; %s"
	const formsOfLoad = " (load has `SERVICE: COMMAND` or `NAME: {SERVICE: COMMAND}`, and clients and rate are its siblings)"
	for _, c := range s.Load {
		if !slices.Contains(services, c.Service) {
			return fmt.Errorf(lacks+formsOfLoad, control.ErrOption, c.Service, suggest.Hint(c.Service, services, ""))
		}
	}
	for _, c := range s.InServices() {
		if !slices.Contains(services, c.Service) {
			return fmt.Errorf(lacks, control.ErrOption, c.Service, suggest.Hint(c.Service, services, ""))
		}
	}

	for _, service := range s.Outside {
		if !slices.Contains(services, service) {
			return fmt.Errorf("%w: --outside names the service %q, which is not in the project; %s", control.ErrOption, service,
				suggest.Hint(service, services, ""))
		}
	}
	if len(s.Outside) > 0 && len(sets.Except(services, s.Outside)) == 0 {
		return fmt.Errorf("%w: --outside names all services, so there is nothing to test", control.ErrOption)
	}

	for _, probe := range s.Probes {
		if !slices.Contains(services, probe.Service) {
			return fmt.Errorf("%w: --probe names the service %q, which is not in the project; %s", control.ErrOption, probe.Service,
				suggest.Hint(probe.Service, services, ""))
		}
	}
	return nil
}

// Workload is the name under which a run records the load of an application.
var Workload = workload.Workload{Name: "application"}

// Load has the number of copies of the load, and their rate. It is lower than that of a cluster, because each operation starts programs.
var Load = schedule.Load{Clients: 8, Keys: schedule.DefaultLoad.Keys, Rate: 12}

// Files returns, by service, what Containers.Provide and Containers.Twin will be asked for.
func (s *System) Files() map[string][]string {
	all := map[string][]string{}
	for _, c := range slices.Concat(s.Load, s.InServices()) {
		all[c.Service] = append(all[c.Service], c.Files(s.Dir)...)
	}
	return all
}

// Files returns the words of the command that name a file or a directory below dir, such as ./buy.sh or tests/. A word without a dot or a
// slash is more likely a program or a host.
func (c Command) Files(dir string) (paths []string) {
	separates := func(r rune) bool { return strings.ContainsRune(" \t\n;&|<>()'\"=@", r) }
	for _, word := range strings.FieldsFunc(strings.Join(c.Args, " "), separates) {
		name := path.Clean(word)
		if !strings.ContainsAny(word, "./") || name == "." || !fs.ValidPath(name) || slices.Contains(paths, name) {
			continue
		}
		if _, err := fs.Stat(os.DirFS(dir), name); err == nil {
			paths = append(paths, name)
		}
	}
	return paths
}
