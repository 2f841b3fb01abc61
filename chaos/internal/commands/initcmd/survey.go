package initcmd

import (
	"context"
	"os"
	"path"
	"slices"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/launch"
	"raftlab/chaos/internal/launch/survey"
	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/starter"
	"raftlab/harness/systems/program"
	"raftlab/linearizability"
)

// surveyor is a backend that checks the section x-raftlab against the project, as soon as its containers run.
type surveyor struct {
	harness.Backend
	*survey.Survey
	file    string
	guessed bool // init may change the section
	say     func(string)
}

// surveyed is a system with the method SurveyProject, which is how the compose backend learns of the survey.
type surveyed struct {
	harness.System
	surveyor
}

func (s surveyor) Start(ctx context.Context, system harness.System, nodes int, run *harness.RunDir) (harness.Cluster, error) {
	return s.Backend.Start(ctx, surveyed{system, s}, nodes, run)
}

func (s surveyed) Unwrap() harness.System { return s.System }

// SurveyProject is called by the compose backend once the containers run. If init has guessed the section, it corrects the file, and
// returns execute.ErrCorrected. Otherwise it only prints what it would change.
func (s surveyed) SurveyProject(ctx context.Context, all *docker.Containers, copied bool) error {
	r, err := s.Ask(ctx, all, copied)
	if err != nil {
		return err
	}

	for _, line := range r.Seen {
		s.say("probed  " + line)
	}
	for _, line := range r.Unsure {
		s.say("review  " + line)
	}

	if !s.guessed || !r.Checked {
		for _, line := range r.Corrections() {
			s.say("check   based on the running project, x-raftlab should have: " + line)
		}
		return nil
	}
	if err := r.Correct(s.file); err != nil || len(r.Corrections()) == 0 {
		return err
	}
	for _, line := range r.Corrections() {
		s.say("changed " + line)
	}
	return execute.ErrCorrected
}

// withSurvey adds the survey to a run, for `raftlab init`. `named` means that the user has given --nodes.
func withSurvey(p *launch.Plan, named bool) func(*chaos.Test) error {
	return func(t *chaos.Test) error {
		if p.Virtual() { // there are no containers to ask
			return nil
		}

		file := p.Folder().File()
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}

		services, err := servicesOf(p.Folder())
		if err != nil {
			return err
		}
		if has := harness.Kinds(t.System); !slices.Contains(has, linearizability.Put) || !slices.Contains(has, linearizability.Get) {
			t.Say("note    nodes and ports are not covered: checking them needs a client that supports put and get")
			return nil
		}

		client, err := p.ClientProgram()
		s := &survey.Survey{Services: services, NoFailover: p.Pace.NoFailover, Patience: max(launch.ReadyTimeout, 4*p.Pace.Recovery)}
		for _, service := range services {
			selects := func(pattern string) bool {
				match, _ := path.Match(pattern, service.Name)
				return match
			}
			if p.Services == "" || slices.ContainsFunc(strings.Split(p.Services, ","), selects) {
				s.Nodes = append(s.Nodes, service.Name)
			}
		}

		guess, _ := starter.Propose(services, nil) // without a guess, the user has named the nodes
		s.Named = named || !survey.Marked(text) || p.Services != strings.Join(guess.Nodes, ",")
		s.Dial = func(name, endpoint string) (harness.Client, error) {
			lookup := func(context.Context) (string, error) { return endpoint, nil }
			if p.Described() {
				return p.NewStore().Dial(name, lookup)
			}

			system, err := program.New(program.Server{Title: name}, client)
			if err != nil {
				return nil, err
			}
			return system.Dial(name, lookup)
		}
		t.Backend = surveyor{Backend: t.Backend, Survey: s, file: file, guessed: survey.Marked(text), say: t.Say}
		return err
	}
}
