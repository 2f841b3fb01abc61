package help

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
)

// manCommand writes the man pages and the scripts for shell completion into a directory such as /usr/share. `make install` calls it. With
// the path of raftd as the second argument, it also writes those of raftd.
func manCommand() *cobra.Command {
	return &cobra.Command{Use: "man DIRECTORY [RAFTD]", Hidden: true, Args: cobra.RangeArgs(1, 2), RunE: func(c *cobra.Command, args []string) error {
		root := c.Root()
		root.DisableAutoGenTag = true

		pages := filepath.Join(args[0], "man", "man1")
		if err := os.MkdirAll(pages, 0o755); err != nil {
			return err
		}
		if err := doc.GenManTree(root, &doc.GenManHeader{Title: "RAFTLAB", Section: "1"}, pages); err != nil {
			return err
		}
		if len(args) == 2 {
			err := describeNode(args[0], args[1])
			if err != nil {
				return err
			}
		}

		for path, write := range map[string]func(string) error{
			"bash-completion/completions/raftlab":    func(path string) error { return root.GenBashCompletionFileV2(path, true) },
			"zsh/site-functions/_raftlab":            root.GenZshCompletionFile,
			"fish/vendor_completions.d/raftlab.fish": func(path string) error { return root.GenFishCompletionFile(path, true) },
		} {
			path = filepath.Join(args[0], path)
			if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
				return err
			}
			if err := write(path); err != nil {
				return err
			}
		}
		return nil
	}}
}

var (
	commandInHelp    = regexp.MustCompile(`(?m)^  raftd (\w+) `)
	commandWithFlags = regexp.MustCompile(`(?m)^  raftd (\w+) .*--`)
	flagInHelp       = regexp.MustCompile(`(?m)^  -(\S+)(?: (.+))?\n    \t(.+)$`) // the format of flag.PrintDefaults
)

// describeNode writes the man page and the completions of raftd.
func describeNode(share, raftd string) error {
	page, words, err := nodePage(raftd)
	if err != nil {
		return err
	}

	var bash, zsh, fish strings.Builder
	for _, command := range slices.Backward(slices.Sorted(maps.Keys(words))) { // the pattern for no command comes last
		list := strings.Join(words[command], " ")
		pattern := cmp.Or(command, "*")
		fmt.Fprintf(&bash, "\t%s) words='%s' ;;\n", pattern, list)
		fmt.Fprintf(&zsh, "%s) compadd -- %s ;;\n", pattern, list)
		condition := "__fish_seen_subcommand_from " + command
		if command == "" {
			condition = "__fish_use_subcommand"
		}
		fmt.Fprintf(&fish, "complete -c raftd -n '%s' -a '%s'\n", condition, list)
	}

	for path, text := range map[string]string{
		"man/man1/raftd.1": page,
		"bash-completion/completions/raftd": "_raftd() {\n\tlocal words\n\tcase ${COMP_WORDS[1]} in\n" + bash.String() + "\tesac\n" +
			"\t[[ $COMP_CWORD == 1 || $2 == -* ]] && COMPREPLY=($(compgen -W \"$words\" -- \"$2\"))\n}\n" +
			"complete -o default -F _raftd raftd\n",
		"zsh/site-functions/_raftd": "#compdef raftd\n[[ $CURRENT == 2 || $PREFIX == -* ]] || { _files; return }\n" +
			"case $words[2] in\n" + zsh.String() + "esac\n",
		"fish/vendor_completions.d/raftd.fish": fish.String(),
	} {
		path = filepath.Join(share, path)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
	}
	return err
}

// nodePage returns the man page of raftd, and for each command the words that can follow it. The text is the help text of raftd, and of
// each command that has flags of its own.
func nodePage(raftd string) (string, map[string][]string, error) {
	var page strings.Builder
	words := map[string][]string{}
	help := func(title string, command ...string) (string, error) {
		text, err := exec.Command(raftd, append(command, "--help")...).Output()
		if err != nil {
			return "", fmt.Errorf("%s --help: %w", strings.Join(append([]string{raftd}, command...), " "), err)
		}
		usage, _, _ := strings.Cut(string(text), "\n  -")
		if len(command) == 0 {
			about, examples, _ := strings.Cut(usage, "\n\n")
			about = strings.TrimSuffix(strings.TrimPrefix(about, "raftd "), ".")
			fmt.Fprintf(&page, ".TH RAFTD 1\n.SH NAME\nraftd \\- %s\n.SH SYNOPSIS\n.nf\n%s\n.fi\n",
				roff(about), roff(strings.TrimSpace(strings.ReplaceAll(examples, "\n  ", "\n"))))
		}

		flags := flagInHelp.FindAllStringSubmatch(string(text), -1)
		if len(flags) == 0 {
			return "", fmt.Errorf("the help text of %s has no flags in the usual format", title)
		}
		fmt.Fprintf(&page, ".SH %s\n", roff(title))
		for _, f := range flags {
			fmt.Fprintf(&page, ".TP\n\\fB%s\\fR %s\n%s\n", roff("--"+f[1]), roff(f[2]), roff(f[3]))
			words[strings.Join(command, "")] = append(words[strings.Join(command, "")], "--"+f[1])
		}
		return usage, nil
	}

	usage, err := help("OPTIONS")
	for _, c := range commandWithFlags.FindAllStringSubmatch(usage, -1) {
		if err == nil {
			_, err = help("OPTIONS OF raftd "+c[1], c[1])
		}
	}
	for _, c := range commandInHelp.FindAllStringSubmatch(usage, -1) {
		words[""] = append(words[""], c[1])
	}
	return page.String(), words, err
}

// roff escapes the characters that have a meaning in man pages: see groff_char(7) and groff(7).
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`).Replace(text)
	return regexp.MustCompile(`(?m)^([.'])`).ReplaceAllString(text, `\&$1`)
}
