package harness

import "context"

// Commander is a System that offers commands of an administrator, such as compact or defragment. The fault `command` repeats them while
// clients work and other faults strike. A command must therefore not change what clients read, the members or the leader.
type Commander interface {
	// Commands returns the names of the commands. It needs no running cluster, and may return none.
	Commands() []string
	// RunCommand executes one command at a node, and returns when it is complete. If a repetition cannot help, for example because
	// the program of the command does not exist, the error wraps ErrUnsupported.
	RunCommand(ctx context.Context, c Cluster, node, name string) error
}

// Commands returns the names of the commands that a system offers: see Commander.
func Commands(s System) []string {
	if c, ok := Capability[Commander](s); ok {
		return c.Commands()
	}
	return nil
}
