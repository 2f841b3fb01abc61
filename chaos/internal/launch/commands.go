package launch

import (
	"strings"

	"raftlab/harness"
	"raftlab/harness/systems/program"
)

// commands returns the commands that x-raftlab and --client-commands declare for a system.
func (p *Plan) commands(system harness.System) *program.Commands {
	d := &program.Commands{System: system, InContainer: map[string][]string{}}
	if f := p.adapter.folder; f != nil {
		for name, command := range f.Commands {
			d.InContainer[name] = command
		}
	}
	for name := range strings.SplitSeq(p.ClientCommands, ",") {
		if name = strings.TrimSpace(name); name != "" {
			d.OfClient = append(d.OfClient, name)
		}
	}
	return d
}

// open returns the adapter for --system, with the declared commands.
func (p *Plan) open(image, binary string) harness.System {
	d := p.commands(p.openAdapter(image, binary))
	if len(d.InContainer)+len(d.OfClient) == 0 {
		return d.System
	}
	return d
}

func (p *Plan) checkCommands() error {
	if p.ClientCommands != "" && p.Client == "" {
		return usage("--client-commands needs a client program: --client PROGRAM")
	}
	if err := p.commands(p.openAdapter("", "")).Check(); err != nil {
		return usage("commands in x-raftlab and --client-commands: %w", err)
	}
	return nil
}
