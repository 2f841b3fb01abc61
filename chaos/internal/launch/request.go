package launch

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/promise"
	"raftlab/chaos/mutants"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/mask"
	"raftlab/internal/text/plaintext"
)

// This file checks the settings against each other.

func (r *Request) checkRanges() error {
	return cmp.Or(r.checkLoad(func(string) bool { return true }), Within("at-leader", r.AtLeader, 0, r.Clients),
		Within("value-size", r.ValueSize, 0, 1<<20), Within("terms-max", r.Bounds.Terms, 0, CountMax), Within("port", r.Port, 0, 65535))
}

// checkLoad checks the values of those flags for which `set` is true.
func (s Settings) checkLoad(set func(flag string) bool) error {
	for _, c := range []struct {
		flag string
		err  error
	}{
		{"clients", Within("clients", s.Clients, 1, 200)},
		{"keys", Within("keys", s.Keys, 1, 1000)},
		{"rate", Within("rate", s.Rate, 0.01, 100_000)},
	} {
		if c.err != nil && set(c.flag) {
			return c.err
		}
	}
	return nil
}

// checkPromises checks the flags about guarantees, and returns those that the system does not make. `usual` is the system's
// default for --not-promised.
func (s Settings) checkPromises(usual string) (scope.Exceptions, error) {
	notPromised, err := swarm.ParseExceptions(cmp.Or(s.NotPromised, usual))
	if err != nil {
		return nil, usage("--not-promised: %w", err)
	}
	if _, err := liveness.Parse(s.Promised); err != nil {
		return nil, usage("--promised: %w", err)
	}
	if _, err := exits.Compile(s.Exits); err != nil {
		return nil, usage("--exits: %w", err)
	}
	if _, err := panics.Harmless(s.Harmless); err != nil {
		return nil, usage("--harmless: %w", err)
	}

	for word := range strings.FieldsSeq(strings.ReplaceAll(s.Promised, ",", " ")) {
		if word == "all" { // means all others
			continue
		}
		kind, _ := fault.KindOf(word) // any other word stays
		for _, name := range append(promise.ExtrasNamed(word), word, string(kind)) {
			if slices.Contains(notPromised, name) {
				return nil, usage("%s is in both --promised and --not-promised; remove it from one list, or pass none", name)
			}
		}
	}
	return notPromised, nil
}

// checkApplication refuses the settings that only a cluster has, or only an application.
func (r *Request) checkApplication(isApplication bool) error {
	if !isApplication && (r.Probe != "" || r.Baseline != "" || r.Outside != "") {
		return usage("--outside, --probe and --baseline only apply to an application, but %s is tested as a cluster", r.System)
	}
	if !isApplication {
		return nil
	}

	const why = "%s needs a cluster, but %s has no client in x-raftlab, so it is tested as an application; " +
		"%s init --nodes NAMES prepares a cluster"
	for _, setting := range []struct {
		name string
		set  bool
	}{
		{"--backend " + r.Backend, r.Backend != composeBackend{}.name() && !r.Virtual()},
		{"--project", r.Project != ""}, {"--client", r.Client != ""}, {"--nodes", r.Services != ""},
		{"--port", r.Port != 0 || r.Ports != ""}, {"--workload", r.ExactWorkload}, {"--level", r.Level != ""},
		{"--model", r.Model != ""}, {"--operation-timeout", r.OperationTimeout != 0}, {"--autopilot", r.Autopilot},
	} {
		if setting.set {
			return usage(why, setting.name, r.System, ownname.Command())
		}
	}
	return nil
}

// findMutant returns the planted bug that --mutant names, or nil.
func (s Settings) findMutant() (*mutants.Mutant, error) {
	if s.Mutant == "" {
		return nil, nil
	}
	if s.System != raftd.name {
		return nil, usage("--mutant %s changes raftd, but --system selects %s; omit --system", s.Mutant, s.System)
	}
	m, err := mutants.Find(s.Mutant)
	if err != nil {
		return nil, usage("%w", err)
	}
	if m.NeedsLab() {
		return nil, mutants.ClientBugError{Mutant: m}
	}
	if !m.InProgram() {
		return nil, usage("--mutant %s doesn't change raftd's code, so no run can catch it; run %s bugs %[1]s", s.Mutant, ownname.Command())
	}
	return &m, nil
}

// readToken reads the file that --token-file names, if any.
func (s Settings) readToken() (string, error) {
	if s.TokenFile == "" {
		return "", nil
	}
	if s.System != raftd.name {
		return "", usage("--token-file is only for raftd; with --compose, --project or --selector, also pass --system raftd")
	}
	if s.AsJob() {
		return "", usage("--token-file can't be used with --in-cluster, "+
			"whose pod reads the token from the Secret %s, as raftd does", tokenSecret)
	}
	token, err := TokenIn(s.TokenFile)
	mask.Add(token)
	return token, err
}

// TokenIn returns the token in the file that --token-file names.
func TokenIn(file string) (string, error) {
	text, err := plaintext.ReadFile(file)
	token := strings.TrimSpace(text)
	if err == nil && token == "" {
		err = fmt.Errorf("%s is empty", file)
	}
	if err != nil {
		return "", usage("--token-file: %w", err)
	}
	return token, nil
}

// Subject returns the name of the system. If there is no --system, Subject returns the name of the project or of the pods.
func (s Settings) Subject() string {
	return cmp.Or(s.System, s.Project, s.Compose, s.Selector)
}

// AsJob reports whether this process must create a Job that executes the run.
func (s Settings) AsJob() bool { return s.InCluster != "" && os.Getenv(AgainVariable) == "" }

// Virtual reports whether the run is in virtual time, where a seed repeats it exactly.
func (s Settings) Virtual() bool { return s.Backend == virtualBackend{}.name() }

// Ordinary returns the settings that run ordinary builds of the same system: a folder in containers, and another system as local processes.
// A hunt calls it too, so the errors about a run in virtual time do not name the flag --ordinary.
func (s Settings) Ordinary() (Settings, error) {
	a, err := findAdapter(s.System)
	switch {
	case !s.Virtual():
		return s, usage("--ordinary is for a run with --backend virtual, but this one had --backend %s", s.Backend)
	case err != nil:
		return s, err
	case s.NodeArgs+s.NodeEnv != "":
		return s, usage("the run has the setting node-args or node-env, which only the nodes in virtual time can get")
	case s.Deployment != "":
		return s, usage("the run has --deployment, which only the nodes in virtual time can get")
	case s.IgnoreFsync:
		return s, usage("the run has --ignore-fsync, which only the disks in virtual time can do")
	case a.folder != nil:
		s.Backend = composeBackend{}.name()
		s.Compose = a.folder.Values()["compose"]
	case s.Go != "" || s.OldGo != "":
		return s, usage("the lab builds the package in --go only for virtual time; "+
			"build it, and use %s run --binary with the schedule in executed.txt", ownname.Command())
	default:
		s.Backend = processBackend{}.name()
	}

	s.Baseline = "" // its times are those of virtual time
	s.Go, s.OldGo, s.GoClient, s.Date = "", "", "", ""
	s.Cover = false
	return s, nil
}
