package known

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"go.yaml.in/yaml/v3"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/internal/sets"
	"raftlab/internal/text/plaintext"
	"raftlab/internal/text/suggest"
)

// bytesMax leaves room for ten thousand entries.
const bytesMax = 1 << 20

// Read reads a file. An error names the line of the first mistake.
func Read(path string) ([]Finding, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, bytesMax+1))
	if err != nil {
		return nil, err
	}
	findings, err := parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return findings, nil
}

func parse(data []byte) (findings []Finding, _ error) {
	if len(data) > bytesMax {
		return nil, errors.New("the file is larger than 1 MiB; use * to match many entries")
	}
	text, err := plaintext.Decode(data)
	if err != nil {
		return nil, err
	}

	for decoder := yaml.NewDecoder(strings.NewReader(text)); ; {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return findings, nil
		} else if err != nil {
			return nil, syntaxError(err, text)
		}

		more, err := findingsOf(document.Content[0])
		if err != nil {
			return nil, err
		}
		findings = append(findings, more...)
	}
}

// syntaxError adds the line where package yaml has none: for the first one, and for a star, which it takes for an alias.
func syntaxError(err error, text string) error {
	const advice = "indent with spaces, and quote any value that contains a colon or starts with *"
	cause := strings.TrimPrefix(err.Error(), "yaml: ")
	if strings.HasPrefix(cause, "line ") {
		return fmt.Errorf("%s; %s", cause, advice)
	}

	line := 1
	if _, anchor, isAlias := strings.Cut(cause, "unknown anchor '"); isAlias {
		name, _, _ := strings.Cut(anchor, "'")
		before, _, _ := strings.Cut(text, "*"+name)
		line += strings.Count(before, "\n")
	}
	return fmt.Errorf("line %d: %s; %s", line, cause, advice)
}

func refuse(n *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", n.Line, fmt.Sprintf(format, args...))
}

func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

func isNull(n *yaml.Node) bool { return n == nil || n.ShortTag() == "!!null" }

// fieldsOf returns the values of a mapping that may have these keys.
func fieldsOf(n *yaml.Node, keys ...string) (map[string]*yaml.Node, error) {
	if n.Kind != yaml.MappingNode && !isNull(n) {
		return nil, refuse(n, "expected `%s:` here; a hunt writes a %s in the right form", keys[0], FileName)
	}

	fields := map[string]*yaml.Node{}
	for pair := range slices.Chunk(n.Content, 2) {
		key := pair[0].Value
		switch {
		case !slices.Contains(keys, key):
			return nil, refuse(pair[0], "unknown field %q; %s", key, suggest.Hint(key, keys, "use "+strings.Join(keys, ", ")))
		case fields[key] != nil:
			return nil, refuse(pair[0], "duplicate field %s; start each finding with a dash, under a single `findings:` line", key)
		}
		fields[key] = resolved(pair[1])
	}
	return fields, nil
}

// itemsOf returns the items of a list. A single value is a list of one.
func itemsOf(n *yaml.Node) []*yaml.Node {
	switch {
	case isNull(n):
		return nil
	case n.Kind == yaml.SequenceNode:
		return n.Content
	}
	return []*yaml.Node{n}
}

func textOf(n *yaml.Node, what string) (string, error) {
	switch {
	case isNull(n):
		return "", nil
	case n.Kind != yaml.ScalarNode:
		return "", refuse(n, "%s must be a string; quote it if it contains a colon", what)
	}
	return strings.TrimSpace(n.Value), nil
}

// entriesMax keeps aliases from multiplying a small file.
const entriesMax = 10_000

func findingsOf(root *yaml.Node) (findings []Finding, _ error) {
	fields, err := fieldsOf(root, "findings", "version")
	if err != nil {
		return nil, err
	}

	version := 1
	if !isNull(fields["version"]) {
		version, _ = strconv.Atoi(fields["version"].Value)
		if version < exactVersion || version > latestVersion {
			return nil, refuse(fields["version"], "this raftlab reads files with version: %d to %d, or without a version", exactVersion, latestVersion)
		}
	}

	entries := 0
	for _, item := range itemsOf(fields["findings"]) {
		f, err := findingOf(resolved(item))
		if err != nil {
			return nil, err
		}
		f.Exact = version >= exactVersion && len(f.Faults) > 0
		f.Complete = version >= completeVersion
		f.Strict = version >= latestVersion
		entries += len(f.Entries) + len(f.Errors) + len(f.Causes)
		if entries > entriesMax {
			return nil, refuse(item, "the file has more than %d entries; use * to match many", entriesMax)
		}
		findings = append(findings, f)
	}
	return findings, nil
}

func findingOf(n *yaml.Node) (f Finding, _ error) {
	keys := []string{"check", "reason", "until", "requests", "faults", "entries", "errors", "needs-fault", "causes"}
	fields, err := fieldsOf(n, keys...)
	if err != nil {
		return f, err
	}

	for i, text := range []*string{&f.Check, &f.Reason, &f.Until, &f.Requests} {
		*text, err = textOf(fields[keys[i]], keys[i])
		if err != nil {
			return f, err
		}
	}
	for _, item := range itemsOf(fields["entries"]) {
		entry, err := textOf(resolved(item), "an entry")
		if err != nil {
			return f, err
		}
		scenario, _ := scenarios.Named(entry)
		isWhole := scenario.IsHunted() || entry == Random || strings.Contains(entry, "*") || slices.Contains(strings.Fields(entry), "at")
		if !isWhole || strings.HasPrefix(entry, "“") || strings.HasPrefix(entry, "‘") {
			return f, refuse(item, "%q is not an entry; write FAULT at TARGET, such as kill at db, in straight quotes or none; "+
				`for a cluster, write a scenario, or "*"`, entry)
		}
		f.Entries = append(f.Entries, entry)
	}

	for _, item := range itemsOf(fields["errors"]) {
		words, err := textOf(resolved(item), "an error")
		if err != nil {
			return f, err
		}
		if strings.ContainsFunc(words, isNoPartOfError) {
			return f, refuse(item, "%q would match no error; write only its words, as the hunt prints them, with * for any text", words)
		}
		f.Errors = append(f.Errors, words)
	}

	f.Faults, err = faultsOf(fields["faults"])
	if err != nil {
		return f, err
	}

	if value := fields["needs-fault"]; !isNull(value) && value.Decode(&f.NeedsFault) != nil {
		return f, refuse(value, "needs-fault is %q; write true or false", value.Value)
	}
	for _, item := range itemsOf(fields["causes"]) {
		cause, err := textOf(resolved(item), "a cause")
		if err != nil {
			return f, err
		}
		if names := diagnosis.CauseNames(); !slices.Contains(names, cause) {
			return f, refuse(item, "%q is not a cause; %s", cause, suggest.Hint(cause, names, "copy the name from the "+FileName+" of a hunt"))
		}
		f.Causes = append(f.Causes, cause)
	}

	_, badDay := time.Parse(time.DateOnly, f.Until)
	switch {
	case f.Check == "":
		return f, refuse(n, "the finding names no check, such as check: worker works again")
	case len(f.Entries) == 0:
		return f, refuse(n, "the finding %q lists no entries, such as kill at db", f.Check)
	case f.Requests != "" && !f.OnlyHit():
		return f, refuse(fields["requests"], "requests is %q; write %s, or leave the field out to accept any failure of the check", f.Requests, Hit)
	case f.Until != "" && badDay != nil:
		return f, refuse(fields["until"], "until is %q; write the date as YYYY-MM-DD, such as 2027-03-31", f.Until)
	}
	return f, nil
}

func isNoPartOfError(r rune) bool { return !unicode.IsLetter(r) && r != ' ' && r != '*' }

func faultsOf(n *yaml.Node) (kinds Faults, _ error) {
	names := humanize.Strings(Faults(fault.Kinds()).without(fault.Chain))
	for _, item := range itemsOf(n) {
		name, err := textOf(resolved(item), "a fault")
		if err != nil {
			return nil, err
		}
		kind, _ := fault.KindOf(name)
		if !slices.Contains(names, string(kind)) {
			return nil, refuse(item, "%q is not a fault type; %s", name, suggest.Hint(name, names, "write a list such as [partition, kill]"))
		}
		kinds = sets.Union(kinds, Faults{kind})
	}
	return kinds, nil
}
