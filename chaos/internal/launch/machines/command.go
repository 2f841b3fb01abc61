package machines

import (
	"bytes"
	"cmp"
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"raftlab/internal/virtual/machine"
)

// words returns the command of the container. An entrypoint of the service also removes the CMD of the image:
// https://docs.docker.com/reference/compose-file/services/#entrypoint
func (n *node) words() []string {
	entrypoint, command := n.image.Entrypoint, n.image.Cmd
	if n.Entrypoint != nil {
		entrypoint = n.Entrypoint
		command = nil
	}
	if n.Command != nil {
		command = n.Command
	}
	return slices.Concat(entrypoint, command)
}

// commandLine sets the arguments of the program. The first is its name.
func (n *node) commandLine(m *machine.Machine) {
	words := n.words()
	if len(words) == 0 || n.isArgument(words[0]) {
		m.Args = append([]string{n.Programs[0]}, words...)
		return
	}
	if first := words[0]; n.mayHaveEntrypoint() && !n.isProgram(first) {
		n.refuse("only the image can tell whether %q in the command is the program or its first argument; "+
			"write `entrypoint: [%[1]s]` without it in the command, or `entrypoint: [%s]`", first, n.Programs[0])
	}

	for len(words) > 0 {
		switch name := path.Base(words[0]); {
		case inits.MatchString(name):
			words = afterOptions(words[1:])
		case shells.MatchString(name):
			var err error
			if words, err = simpleCommand(words[1:], m); err != nil {
				n.refuse("virtual time has no shell for %s: %v; let the entrypoint start the program itself", name, err)
				return
			}
		default:
			m.Args = words
			n.program = name
			return
		}
	}
	n.refuse("the command %q starts no program", strings.Join(n.words(), " "))
}

// isArgument reports whether a word cannot be a program: an option, a URL, a file with settings, or a volume.
func (n *node) isArgument(word string) bool {
	volume := func(v types.ServiceVolumeConfig) bool {
		return v.Type == types.VolumeTypeVolume && v.Target == path.Clean(word)
	}
	return argument.MatchString(word) || slices.ContainsFunc(n.Volumes, volume)
}

// isProgram reports whether a word is a path, or the name of a program. An image often has the name of its program.
func (n *node) isProgram(word string) bool {
	image, _, _ := strings.Cut(path.Base(n.Image), ":")
	inCommand := len(n.image.Cmd) > 0 && word == path.Base(n.image.Cmd[0])
	own := slices.Contains(n.Programs, word) || word == image || inCommand
	return own || strings.Contains(word, "/") || shells.MatchString(word) || inits.MatchString(word) || wrappers.MatchString(word)
}

var (
	argument = regexp.MustCompile(`^-|=|://|\.(conf|cfg|ini|json|toml|ya?ml|hcl|properties)$`)
	shells   = regexp.MustCompile(`^(a|ba|da|z)?sh$`)
	// inits only pass signals to the program in their arguments.
	inits = regexp.MustCompile(`^(tini(-static)?|dumb-init|docker-init|catatonit)$`)
	// wrappers are other programs that start or build the program.
	wrappers = regexp.MustCompile(`\.(sh|bash|py)$|entrypoint|^wait-for|` +
		`^(taskset|numactl|ionice|chrt|stdbuf|setsid|setpriv|prlimit|chpst|su|runuser|flock|faketime|strace|my_init)$|` +
		`^(env|gosu|su-exec|sudo|chroot|nice|nohup|timeout|dockerize|supervisord|s6-.*|go|air|dlv|reflex|CompileDaemon|make|python\d?)$`)
)

// afterOptions returns the command in the arguments of a program in `inits`.
func afterOptions(args []string) []string {
	if i := slices.Index(args, "--"); i >= 0 && strings.HasPrefix(args[0], "-") {
		return args[i+1:]
	}
	for len(args) > 0 && strings.HasPrefix(args[0], "-") {
		args = args[1:]
	}
	return args
}

// simpleCommand returns the words of the only command that a shell with these arguments would execute, with the variables of the machine.
// The shell form of CMD and ENTRYPOINT is usually such a command. Assignments before it go into m.Env.
func simpleCommand(args []string, m *machine.Machine) ([]string, error) {
	if len(args) < 2 || !slices.Contains([]string{"-c", "-ec", "-ce"}, args[0]) {
		return nil, errors.New("it runs a script")
	}
	script, err := syntax.NewParser().Parse(strings.NewReader(args[1]), "")
	if err != nil {
		return nil, err
	}

	several := errors.New("its script is more than one command with its arguments")
	if len(script.Stmts) != 1 {
		return nil, several
	}
	statement := script.Stmts[0]
	call, isCall := statement.Cmd.(*syntax.CallExpr)
	if !isCall || len(statement.Redirs) > 0 || statement.Background || statement.Negated || positional.MatchString(args[1]) {
		return nil, several
	}

	usual := []string{"HOSTNAME=" + cmp.Or(m.Hostname, m.Name), "HOME=/root", "PWD=" + cmp.Or(m.WorkDir, "/")}
	config := &expand.Config{Env: expand.ListEnviron(slices.Concat(usual, m.Env)...)} // without CmdSubst, $(...) is an error
	words, err := expand.Fields(config, call.Args...)
	if err != nil {
		return nil, err
	}

	for _, assign := range call.Assigns {
		value, err := expand.Literal(config, assign.Value)
		if err != nil {
			return nil, err
		}
		name := assign.Name.Value + "="
		m.Env = append(slices.DeleteFunc(m.Env, func(pair string) bool { return strings.HasPrefix(pair, name) }), name+value)
	}

	if len(words) > 0 && words[0] == "exec" {
		words = words[1:]
	}
	return words, nil
}

// positional matches what only a running shell knows: its own arguments, its process id, and a substitution of a process.
var positional = regexp.MustCompile(`\$\{?([0-9@*#$]|RANDOM)|[<>]\(`)

// checkProgram refuses a command that does not begin with the Go program, which would get the arguments of another program.
func (n *node) checkProgram(m machine.Machine) {
	if len(m.Args) == 0 || slices.Contains(n.Programs, path.Base(m.Args[0])) && !n.isScript(m) {
		return
	}
	after := slices.Index(m.Args, "--") + 1 // as in `doppler run -- mydb`
	starts := after > 0 && after < len(m.Args) && slices.Contains(n.Programs, path.Base(m.Args[after]))
	if starts || wrappers.MatchString(path.Base(m.Args[0])) || n.isScript(m) {
		n.refuse("virtual time has no shell, and cannot run %s; let the entrypoint start the Go program itself", m.Args[0])
	}
}

func (n *node) isScript(m machine.Machine) bool {
	for name, content := range m.Files {
		onPath := !strings.Contains(m.Args[0], "/") && path.Base(name) == m.Args[0] && path.Base(path.Dir(name)) == "bin"
		if (onPath || name == within(m, m.Args[0])) && bytes.HasPrefix(content, []byte("#!")) {
			return true
		}
	}
	return false
}
