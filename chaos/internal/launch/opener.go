package launch

import (
	"strings"

	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/deployment"
	"raftlab/internal/harness/mixed"
)

// opener makes the harness.System of a run from its adapter. Each call returns a new one, so a check can open a system and ask it
// questions before the nodes exist.
type opener struct {
	adapter        adapter // zero without --system
	title          string  // names a system without an adapter
	isDescribed    bool    // see Plan.Described
	clientCommands string  // the value of --client-commands

	// Only for raftd.
	deployment deployment.Deployment
	mixed      mixed.Application
	nodeArgs   string
	token      string      // content of --token-file
	lacksLab   func() bool // reports whether raftd runs without --lab; nil if the lab starts raftd
}

// open returns the adapter for --system, with the declared commands.
func (o opener) open(image, binary string) harness.System {
	d := o.commands(o.openAdapter(image, binary))
	if len(d.InContainer)+len(d.OfClient) == 0 {
		return d.System
	}
	return d
}

// openAdapter returns the adapter for --system. If there is no --system, the adapter has only a name, because the client
// program of the user executes all operations.
func (o opener) openAdapter(image, binary string) harness.System {
	if o.adapter.name == "" {
		return program.Server{Title: o.title}
	}
	if o.adapter.name == raftd.name {
		options := raftkv.Options{Image: image, Binary: binary, NoLab: o.lacksLab != nil && o.lacksLab(), Token: o.token}
		if o.adapterAddsArgs() {
			options.Args = strings.Fields(o.nodeArgs)
			options.Deployment = o.deployment
			options.Mixed = o.mixed
		}
		return raftkv.New(options)
	}
	system := o.adapter.open(image, binary)
	if o.isDescribed {
		return describedStore{Title: system.Name(), store: storeOf(o.adapter.folder)}
	}
	return system
}

// adapterAddsArgs reports whether --node-args reaches the nodes through the adapter. That of raftd must know them, because its guarantees
// depend on the timeouts.
func (o opener) adapterAddsArgs() bool {
	return o.adapter.name == raftd.name && o.adapter.folder == nil
}

// commands returns the commands that x-raftlab and --client-commands declare for a system.
func (o opener) commands(system harness.System) *program.Commands {
	d := &program.Commands{System: system, InContainer: map[string][]string{}}
	if f := o.adapter.folder; f != nil {
		for name, command := range f.Commands {
			d.InContainer[name] = command
		}
	}
	for name := range strings.SplitSeq(o.clientCommands, ",") {
		if name = strings.TrimSpace(name); name != "" {
			d.OfClient = append(d.OfClient, name)
		}
	}
	return d
}

func (o opener) checkCommands(hasClient bool) error {
	if o.clientCommands != "" && !hasClient {
		return usage("--client-commands needs a client program: --client PROGRAM")
	}
	if err := o.commands(o.openAdapter("", "")).Check(); err != nil {
		return usage("commands in x-raftlab and --client-commands: %w", err)
	}
	return nil
}
