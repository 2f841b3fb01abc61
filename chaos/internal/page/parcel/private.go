package parcel

import (
	"html"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/text/mask"
)

// This file removes secrets and local paths.

var (
	// secretInCode matches an assignment of a literal, and secretInSettings a line of a file that is no program.
	secretInCode     = regexp.MustCompile(`(?i)(?:password|passwd|secret|token|api_?key)["']? *(?::=|=|:) *["']([\w+/=!@#^&*.~-]+)["']`)
	secretInSettings = regexp.MustCompile(`(?im)^[\s#-]*[\w.-]*(?:password|passwd|requirepass|secret|token|api_?key)[ =:]+([\w+/=!@#^.~-]+)\s*$`)
	credential       = regexp.MustCompile(`(?:://\w*:([\w+!.~-]+)@|Bearer ([\w+/=.~-]{12,}))`)
	// literalVariable matches NAME=value in a script or a file of variables, unless the value is a path or is computed.
	literalVariable = regexp.MustCompile(`(?m)^\s*(?:export +)?([A-Z]\w*)=["']?(\w[^\s"'$;]*)["']?(?:[\s;]|$)`)

	settingsFiles = []string{".yml", ".yaml", ".conf", ".cfg", ".ini", ".properties", ".env", ".sh"}
)

func hasPrivateKey(text string) bool { return strings.Contains(text, "PRIVATE KEY-----") }

func isEnvFile(name string) bool { return strings.Contains(filepath.Base(name), ".env") }

// learnSecrets adds those that package mask has not got from the compose project: of the files, and of the command line.
func (s *Sources) learnSecrets(flags map[string]string) {
	for name, f := range s.files {
		patterns := []*regexp.Regexp{secretInCode, credential}
		if slices.Contains(settingsFiles, filepath.Ext(name)) || isEnvFile(name) {
			patterns = append(patterns, secretInSettings)
			for _, match := range literalVariable.FindAllStringSubmatch(f.text, -1) {
				s.secrets.AddVariable(match[1], match[2])
			}
		}
		for _, pattern := range patterns {
			for _, match := range pattern.FindAllStringSubmatch(f.text, -1) {
				s.secrets.Add(strings.Join(match[1:], ""))
			}
		}
	}

	for _, text := range flags {
		s.secrets.AddPasswordsIn(text)
	}
	for word := range strings.FieldsSeq(flags["node-env"]) {
		name, value, _ := strings.Cut(word, "=")
		s.secrets.AddVariable(name, value)
	}
}

// withoutSecrets writes an x for each byte of a secret. Unlike stars, that is valid in YAML, in a URL and in a shell, so the nodes and the
// client still agree on a password.
func (s *Sources) withoutSecrets(text string) string {
	return s.crossedOut(text, s.secrets.Text(mask.Text(text)))
}

var stars = regexp.MustCompile(`\*+`)

// crossedOut returns the text with an x for each byte that package mask has hidden in `masked`, unless the commit has that secret.
func (s *Sources) crossedOut(text, masked string) string {
	public := []byte(text)
	for _, span := range stars.FindAllStringIndex(masked, -1) {
		secret := text[span[0]:span[1]]
		if strings.Trim(secret, "*") != "" && !s.isCommitted(secret) {
			copy(public[span[0]:], strings.Repeat("x", len(secret)))
		}
	}
	return string(public)
}

// isCommitted reports whether a file of the commit has a secret as a whole word. The receiver then knows it, and a server in the clone
// may expect it.
func (s *Sources) isCommitted(secret string) bool {
	found, isKnown := s.inCommit[secret]
	if !isKnown && s.commit != "" {
		grep := exec.Command("git", "-C", s.root, "grep", "--quiet", "--fixed-strings", "--word-regexp", "-f", "-", s.commit, "--")
		grep.Stdin = strings.NewReader(secret) // other users can read a command line
		found = grep.Run() == nil
		s.inCommit[secret] = found
	}
	return found
}

// shortPassword matches NAME=value for a password that package mask leaves in logs, because it is short or an ordinary word.
var shortPassword = regexp.MustCompile(`(?m)^((?:export )?\w*(?:PASSWORD|PASSWD|_PASS|SECRET|TOKEN)=["']?)(\w{2,8})(["']?\r?)$`)

// withoutShortPasswords is for the variables of the shell and of .env, where the name tells a password from a word.
func (s *Sources) withoutShortPasswords(variables string) string {
	return shortPassword.ReplaceAllStringFunc(variables, func(line string) string {
		parts := shortPassword.FindStringSubmatch(line)
		isSwitch := slices.Contains([]string{"yes", "no", "true", "false", "on", "off"}, parts[2]) // as in ALLOW_EMPTY_PASSWORD
		if isSwitch || s.isCommitted(parts[2]) {
			return line
		}
		return parts[1] + strings.Repeat("x", len(parts[2])) + parts[3]
	})
}

// place is a local path, and what stands for it.
type place struct{ path, public string }

// places returns the local paths for a text whose paths are relative to dir.
func (s *Sources) places(dir string) []place {
	home, _ := os.UserHomeDir()
	project, _ := filepath.Abs(s.project.Dir)
	all := []place{{project, relative(dir, resolved(project))}, {s.root, relative(dir, s.root)}, {home, "~"}}

	// A path such as /app or /root is as likely one in a container.
	return slices.DeleteFunc(all, func(p place) bool { return strings.Count(p.path, "/") < 2 })
}

// publicSource returns the text of a file in dir.
func (s *Sources) publicSource(dir, text string) string { return s.public(text, s.places(dir)) }

// publicResult returns a text that is only read, and so can lose further paths and values.
func (s *Sources) publicResult(text string) string {
	out, _ := filepath.Abs(s.project.Out)
	cache, _ := os.UserCacheDir()
	text = s.crossedOut(text, s.ofDotEnv.Text(text))
	return s.public(text, append(s.places(s.root), place{out, "runs"}, place{cache, "~/.cache"}, place{resolved("."), "."}))
}

// beforePath also matches the escapes that end in a letter: those of a stack trace in JSON, and the colours of a terminal.
const beforePath = `(^|[^\w.<-]|\\[nrt]|\[[\d;]*m)`

func (s *Sources) public(text string, places []place) string {
	slices.SortStableFunc(places, func(a, b place) int { return len(b.path) - len(a.path) })
	for _, p := range places {
		for _, form := range []string{p.path, strings.ReplaceAll(html.EscapeString(p.path), "+", "&#43;")} { // as html/template writes it
			if len(form) > 1 && strings.Contains(text, form) {
				whole := regexp.MustCompile(beforePath + regexp.QuoteMeta(strings.ToValidUTF8(form, "")) + `($|[^\w-])`)
				for range 2 { // two paths may share the character between them
					text = whole.ReplaceAllString(text, "${1}"+strings.ReplaceAll(p.public, "$", "$$")+"${2}")
				}
			}
		}
	}
	return s.withoutSecrets(text)
}
