package launch

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/control"
)

// backend implements everything that depends on where the nodes run. A new backend is one file, and one element of `backends`.
//
// Three methods may change the plan: resolve, fits and build. Each implementation that does so names the fields.
type backend interface {
	name() string  // in Settings.Backend
	title() string // of its flags in the help text
	// owner names what manages the nodes, as the end of the error "--image can't be used with ...". It is empty if the lab creates them.
	owner() string

	register(f *Flags, s *pflag.FlagSet)
	// accepts lists flags that only some backends accept.
	accepts() []flagRule
	// checkFlags returns an error if the flags do not say which nodes the lab tests, and how clients reach them. It also completes the
	// settings in f, for example by parsing --nodes.
	checkFlags(f *Flags) error
	// restoreFlags is the reverse of checkFlags. It adds to `usual` the values that a command need not name.
	restoreFlags(f *Flags, usual map[string]string)

	// resolve checks the settings, and returns a control.Able that says which faults the backend supports. It starts no node.
	resolve(p *Plan) (control.Able, error)
	// fits returns an error if the schedule or a setting names a node that will not exist. It may drop events from the draft.
	fits(p *Plan, d *draft) error
	// describe names the nodes in the first line of a run.
	describe(p *Plan) string
	// build fills in the setup, and builds missing programs and images.
	build(ctx context.Context, p *Plan, s *setup) error
}

// backends is in the order in which flags select a backend.
var backends = []backend{composeBackend{}, kubernetesBackend{}, dockerBackend{}, processBackend{}, virtualBackend{}}

// auto is the backend that the other flags select. If they select none, it is docker, or process on Linux without Docker.
const auto = "auto"

// BackendNames returns the values of --backend. A compose project is selected only by its own flags.
func BackendNames() []string {
	var creating, adopting []string
	for _, b := range backends {
		if b.owner() == "" {
			creating = append(creating, b.name())
		} else if b != (composeBackend{}) {
			adopting = append(adopting, b.name())
		}
	}
	return slices.Concat([]string{auto}, creating, adopting)
}

// findBackend returns the backend with a name. For auto, it returns docker, which accepts the same flags.
func findBackend(name string) (backend, error) {
	if name == auto {
		return dockerBackend{}, nil
	}
	if i := slices.IndexFunc(backends, func(b backend) bool { return b.name() == name }); i >= 0 {
		return backends[i], nil
	}
	return nil, unknownBackend(name)
}

func unknownBackend(name string) error {
	return usage("--backend %q must be one of %s", name, strings.Join(BackendNames(), ", "))
}

// flagRule says how a flag combines with others.
type flagRule struct {
	flag       string
	selects    bool   // without --backend, the flag selects the backend that accepts it
	other      string // the flag for the same purpose with another backend
	needs, why string
}

// commonRules apply with every backend.
var commonRules = []flagRule{
	{flag: "profile", needs: "compose"}, // virtual time checks it itself
	{flag: "functions", needs: "client"},
}

// chooseBackend sets the backend if --backend does not, and returns an error if a flag does not work with the backend.
func (f *Flags) chooseBackend() (backend, error) {
	named := f.given("backend") && f.Backend != auto
	switch {
	case named && !f.Virtual() && f.selects(composeBackend{}):
		return nil, usage("--backend %q can't be used with a compose project; use auto, which runs it in containers, or virtual",
			f.Backend)
	case !slices.Contains(BackendNames(), f.Backend):
		return nil, unknownBackend(f.Backend)
	case f.Virtual() && f.selects(composeBackend{}):
		return nil, usage("--backend virtual starts its own copy of a project, so it takes either --system or --compose, and no --project")
	case !named:
		if i := slices.IndexFunc(backends, f.selects); i >= 0 {
			f.Backend = backends[i].name()
		}
	}

	chosen, err := findBackend(f.Backend)
	if err != nil {
		return nil, err
	}

	for _, b := range backends {
		for _, rule := range b.accepts() {
			if f.given(rule.flag) && !accepts(chosen, rule.flag) {
				return nil, wrongBackend(rule, chosen, b)
			}
		}
	}

	for _, rule := range slices.Concat(chosen.accepts(), commonRules) {
		checksItself := rule.flag == "profile" && f.Virtual()
		lacksOther := rule.needs != "" && !f.given(rule.needs)
		if f.given(rule.flag) && lacksOther && !checksItself {
			return nil, usage("--%s needs --%s%s", rule.flag, rule.needs, rule.why)
		}
	}
	return chosen, nil
}

func (f *Flags) selects(b backend) bool {
	return slices.ContainsFunc(b.accepts(), func(r flagRule) bool { return r.selects && f.given(r.flag) })
}

func accepts(b backend, flag string) bool {
	return slices.ContainsFunc(b.accepts(), func(r flagRule) bool { return r.flag == flag })
}

// wrongBackend returns the error for a flag that the backend `accepting` accepts, but not the chosen one.
func wrongBackend(rule flagRule, chosen, accepting backend) error {
	switch {
	case accepting.owner() == "" && chosen.owner() != "": // the flag selects what the nodes run
		return usage("--%s can't be used with %s", rule.flag, chosen.owner())
	case accepts(chosen, rule.other):
		return usage("--%s needs --backend %s; with --backend %s, use --%s", rule.flag, accepting.name(), chosen.name(), rule.other)
	}

	var ways []string
	for _, b := range backends {
		if accepts(b, rule.flag) {
			ways = append(ways, strings.Replace("--backend "+b.name(), "--backend compose", "--compose, --project", 1))
		}
	}
	return usage("--%s needs %s", rule.flag, strings.Join(ways, " or "))
}

// ownNodes implements the methods that are the same in each backend that creates its own nodes, named n1, n2, and so on.
type ownNodes struct{}

func (ownNodes) owner() string { return "" }

func (ownNodes) checkFlags(f *Flags) (err error) {
	if f.Nodes, err = strconv.Atoi(f.nodes); err != nil {
		return usage("--nodes %q is not a whole number; service names need --compose or --project", f.nodes)
	}
	return nil
}

func (ownNodes) restoreFlags(f *Flags, _ map[string]string) { f.nodes = strconv.Itoa(f.Nodes) }

func (ownNodes) describe(p *Plan) string { return humanize.Count(p.Nodes, "node") }

func (ownNodes) fits(p *Plan, d *draft) error {
	if d.Upgrades() && p.programs.oldBuild() == "" {
		return usage("the upgrade fault needs an old build: pass --binary-old PATH for processes, or --image-old IMAGE for containers")
	}
	return d.fitNodes(swarm.Names(p.Nodes))
}
