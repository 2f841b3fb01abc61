package httpkv

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/text/mask"
	"raftlab/internal/text/suggest"
	"raftlab/linearizability"
)

var (
	placeholder = regexp.MustCompile(`\{[a-zA-Z][\w-]*\}`)
	// ofArguments is narrower, because an argument may have braces of its own, as in ${HOME}.
	ofArguments = regexp.MustCompile(`\{[a-z]+[0-9]?\}`)
	listens     = regexp.MustCompile(`\{(listen|address|port|nodes)\}`) // the placeholders that contain the port of the node
)

// Validate returns an error if a field has a wrong form, or a placeholder that does not exist. It also returns one if the replies so far
// do not fit the fields, for example because they have nothing at a path, or no ETag for a cas.
func (s *System) Validate() error {
	return cmp.Or(s.checkArguments(), s.checkRequests(), s.checkHeaders(), s.checkStatus(), s.checkTasks(), s.checkRegistration(),
		s.checkPaths(), s.checkGRPC(), s.checkReplies(), s.checkETags(), s.interpreter().doubts.raised())
}

// Err keeps a run from passing if its replies show that Replies is wrong or incomplete. Some replies come only under faults.
func (s *System) Err() error {
	if s.Replies == nil {
		return nil
	}
	if err := s.Validate(); err != nil {
		return control.Question{Why: err.Error()}
	}
	return s.interpreter().question()
}

// wrong returns an error about a field.
func (s *System) wrong(field, format string, args ...any) error {
	return errors.New(mask.Text(fmt.Sprintf("%s: %s: %s", cmp.Or(s.Places[field], s.Name()), field, fmt.Sprintf(format, args...))))
}

// quoted leaves the quotes of JSON as they are, so that a user can copy the text.
func quoted(text string) string {
	if strings.Contains(text, `"`) {
		return "'" + text + "'"
	}
	return strconv.Quote(text)
}

func checkPlaceholders(text string, known []string) error {
	return checkFound(text, placeholder, known)
}

func checkFound(text string, form *regexp.Regexp, known []string) error {
	for _, found := range form.FindAllString(text, -1) {
		switch {
		case len(known) == 0:
			return fmt.Errorf("%s contains %s, but placeholders are not allowed here", quoted(text), found)
		case !slices.Contains(known, found):
			return fmt.Errorf("%s contains the unknown placeholder %s; %s", quoted(text), found, suggest.Hint(found, known, ""))
		}
	}
	return nil
}

func (s *System) checkArguments() error {
	for _, field := range []struct {
		texts []string
		known string
	}{
		{slices.Concat(s.Args, s.Env),
			"{name} {listen} {address} {host} {port} {data} {peers} {nodes} {first} {proxy} {listen2} {address2} {port2} {first2} {firsthost}"},
		{[]string{s.Peer}, "{name} {address} {address2}"},
		{[]string{s.KeyPath}, "{key}"},
	} {
		for _, text := range field.texts {
			if err := checkFound(text, ofArguments, strings.Fields(field.known)); err != nil {
				return fmt.Errorf("%s: %w", s.Name(), err)
			}
		}
	}

	if s.KeyPath != "" && !strings.Contains(s.KeyPath, "{key}") {
		return fmt.Errorf("%s: KeyPath %q has no {key}, so all keys would have the same URL; use a path such as %q",
			s.Name(), s.KeyPath, strings.TrimSuffix(s.KeyPath, "/")+"/{key}")
	}
	if s.Image == "" && len(s.Args) > 0 && !slices.ContainsFunc(slices.Concat(s.Args, s.Env), listens.MatchString) {
		return fmt.Errorf("%s: no argument contains {listen}, the address on which the node must listen", s.Name())
	}
	return nil
}

// requestForm returns an example for a key of Requests, and otherwise an empty string. A request needs all placeholders of its example.
func (s *System) requestForm(kind linearizability.Kind) string {
	return map[linearizability.Kind]string{
		linearizability.Get:    s.example("GET /kv/{key}", `KV/Get {"key":"{key}"}`),
		linearizability.Put:    s.example("PUT /kv/{key} {value}", `KV/Put {"key":"{key}","value":"{value}"}`),
		linearizability.Delete: s.example("DELETE /kv/{key}", `KV/Delete {"key":"{key}"}`),
		linearizability.CAS:    s.example("PUT /kv/{key}?expect={expect} {value}", `KV/Swap {"key":"{key}","old":"{expect}","new":"{value}"}`),
	}[kind]
}

func (s *System) checkRequests() error {
	if len(s.Requests) == 0 {
		return nil
	}
	if s.KeyPath != "" || s.JSON || s.Functions != nil {
		return fmt.Errorf("%s: Requests replaces KeyPath, JSON and Functions, so leave these out", s.Name())
	}

	for _, kind := range slices.Sorted(maps.Keys(s.Requests)) {
		example := s.requestForm(kind)
		if example == "" {
			return fmt.Errorf("%s: Requests has the key %q, which is none of get, put, delete and cas", s.Name(), kind)
		}
		if s.Requests[kind] == "" || kind == linearizability.CAS && s.usesETags() {
			continue
		}

		required := placeholder.FindAllString(example, -1)
		optional := []string{"{id}", "{client}", "{id64}", "{client64}"}
		for _, name := range required {
			optional = append(optional, inBase64(name))
		}
		if err := s.checkRequest(s.Requests[kind], example, required, optional); err != nil {
			return s.wrong(string(kind), "%v", err)
		}
	}

	for _, kind := range []linearizability.Kind{linearizability.Get, linearizability.Put} {
		if s.Requests[kind] == "" {
			return s.wrong(string(kind), "this request is required, such as %s", quoted(s.requestForm(kind)))
		}
	}
	return nil
}

// headerLine matches a name and a value of RFC 9110, sections 5.1 and 5.5.
var headerLine = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+: [^\\x00-\\x08\\x0a-\\x1f\\x7f]*$")

func (s *System) checkHeaders() error {
	for _, name := range slices.Sorted(maps.Keys(s.Headers)) {
		if !headerLine.MatchString(name+": "+s.Headers[name]) || strings.EqualFold(name, "Host") {
			return s.wrong("headers", "%q must be a valid header name other than Host, with a single-line value", name)
		}
		if err := checkPlaceholders(s.Headers[name], []string{"{id}", "{client}"}); err != nil {
			return s.wrong("headers", "%v", err)
		}
	}
	return nil
}

func (s *System) checkStatus() error {
	for _, code := range slices.Sorted(maps.Keys(s.Roles)) {
		if role := s.Roles[code]; role == "" || isUnknownRole(role) {
			return s.wrong("roles", "%s stands for %q, but must be leader, follower, candidate or learner", code, role)
		}
	}

	p := s.Paths
	for _, field := range p.ofStatus() {
		switch {
		case field.path == "":
		case s.StatusPath == "":
			return s.wrong(field.name, "requires a status request, such as %s", s.example("GET /status", "Admin/Status {}"))
		case (p.NodeID == "") != (p.LeaderID == "") || p.Role != "" && p.LeaderID != "":
			return s.wrong(field.name, "a status requires either role, or both node-id and leader-id")
		case !p.hasRole() || p.Term == "":
			return s.wrong(field.name, "a status requires paths for both role and term")
		case field.name == "hash" && p.Applied == "":
			return s.wrong(field.name, "requires a path for applied, the index that the hash was computed at")
		}
	}

	hasStatus := s.StatusPath != "" || s.ParseStatus != nil
	if hasStatus && s.GRPC != nil {
		if err := s.checkRequest(s.StatusPath, "Admin/Status {}", nil, nil); err != nil {
			return s.wrong("status", "%v", err)
		}
	} else if hasStatus && !strings.HasPrefix(s.StatusPath, "/") {
		return fmt.Errorf("%s: StatusPath %q must be a path such as \"/status\"", s.Name(), s.StatusPath)
	}
	if err := checkPlaceholders(s.StatusPath, nil); err != nil {
		return s.wrong("status", "%v", err)
	}
	return nil
}

var knownTasks = []harness.Task{harness.AddTask, harness.RemoveTask, harness.MemberTask, harness.LearnerTask, harness.TransferTask}

func (s *System) checkTasks() error {
	for _, t := range slices.Sorted(maps.Keys(s.Tasks)) {
		if !slices.Contains(knownTasks, t) {
			return fmt.Errorf("%s: Tasks has the key %q, which is none of %q", s.Name(), t, knownTasks)
		}

		example := s.example("PUT /members/{name}", `Admin/AddServer {"id":"{name}"}`)
		lines := requestsOf(s.Tasks[t])
		if t == harness.MemberTask && len(lines) > 1 {
			return s.wrong(string(t), "must be a single request")
		}
		for _, line := range lines {
			if err := s.checkRequest(line, example, nil, nodePlaceholders()); err != nil {
				return s.wrong(string(t), "%v", err)
			}
		}
	}
	return nil
}

func (s *System) checkPaths() error {
	for _, field := range append(s.Paths.ofStatus(), namedPath{"value", s.Paths.Value}, namedPath{"client-id", s.Paths.ClientID}) {
		if field.path == "" {
			continue
		}
		if err := cmp.Or(checkPlaceholders(field.path, nil), checkPath(field.path)); err != nil {
			return s.wrong(field.name, "%v", err)
		}
	}

	voter := s.Paths.Voter
	switch {
	case voter == "":
		return nil
	case s.Tasks[harness.MemberTask] == "":
		return s.wrong("voter", "requires a member request that lists the members")
	case !placeholder.MatchString(voter + s.Tasks[harness.MemberTask]):
		return s.wrong("voter", "%q does not name the node; write a path such as members[?@.id=='{name}']", voter)
	}

	if err := cmp.Or(checkPlaceholders(voter, nodePlaceholders()), checkPath(s.voterPath(stranger))); err != nil {
		return s.wrong("voter", "%v", err)
	}
	return nil
}
