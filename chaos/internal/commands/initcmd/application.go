package initcmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"raftlab/chaos"
	"raftlab/chaos/internal/commands/cli"
	"raftlab/chaos/internal/commands/execute"
	"raftlab/chaos/internal/commands/exit"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/launch"
	"raftlab/harness/starter"
)

// writeApplication adds the section for an application to the compose file, whose content is `text`.
func writeApplication(stdout io.Writer, path string, text []byte, p starter.Proposal, again string) error {
	fmt.Fprintf(stdout, "found   an application: %s\n", strings.Join(p.Others, ", "))
	if len(p.Nodes) > 0 {
		fmt.Fprintf(stdout, "        to test only the guarantees of %s, delete the new section and run %s --nodes %[1]s\n", p.Nodes[0], again)
	}
	for _, doubt := range p.Doubts {
		fmt.Fprintf(stdout, "review  %s\n", doubt)
	}
	return appendSection(stdout, path, text, p.Section(""), again)
}

func appendSection(stdout io.Writer, path string, text []byte, section, again string) error {
	err := starter.Append(path, section)
	if errors.Is(err, starter.ErrNotAppended) {
		fmt.Fprintf(stdout, "add     this section to %s and run %s again:\n\n", path, again)
		fmt.Fprintln(humanize.Raw(stdout), starter.Inline(text, section)) // with stars for a password, it would not work
		return exit.Usage("%w", err)
	} else if err == nil {
		fmt.Fprintf(stdout, "wrote   an x-raftlab section at the end of %s\n", path)
	}
	return err
}

// tryApplication runs an application without faults.
func tryApplication(stdout io.Writer, dir string, p *launch.Plan) error {
	ctx, stop := cli.Interruptible()
	defer stop()
	result, err := execute.Run(ctx, stdout, p)
	if err != nil {
		return err
	}
	if result.Verdict == chaos.Pass {
		fmt.Fprintf(stdout, "found   these connections: %s\n", result.Application.LinksText())
		fmt.Fprintf(stdout, "next    %s --for 10m    # tries every fault on every service and connection\n", huntCommand(dir))
	}
	return exit.Code(result.ExitCode)
}
