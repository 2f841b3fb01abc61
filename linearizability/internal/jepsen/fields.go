package jepsen

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/history/advice"
	"raftlab/linearizability/internal/mapping"
)

// Porcupine has no file format. Its users save one record for each operation: a porcupine.Operation with an input and an output of their
// own, or a flat struct. This file gives each field of such a record the meaning that its name has, or that the user has declared.

// role is what a field of a record means.
type role int

const (
	unknownRole role = iota
	callRole
	returnRole
	clientRole
	nodeRole
	functionRole
	keyRole
	valueRole // what a write writes; in a flat record, also what a read returns
	expectedRole
	newRole
	resultRole
	statusRole
	errorRole
	okRole
	pendingRole
	foundRole
	swappedRole
	previousRole
	currentRole
	expectedVersionRole
	versionRole       // counts the writes of a key
	revisionRole      // grows with each write of a key
	storeRevisionRole // grows with each write of any key
	ignoredRole
	roles
)

// roleWords are the meanings of fields in a mapping.
var roleWords = [roles]string{
	callRole: "call", returnRole: "return", clientRole: "client", nodeRole: "node", functionRole: "op", keyRole: "key",
	valueRole: "value", expectedRole: "expected", newRole: "new", resultRole: "output", statusRole: "status", errorRole: "error",
	okRole: "ok", pendingRole: "unknown", foundRole: "found", swappedRole: "swapped", previousRole: "previous", currentRole: "current",
	expectedVersionRole: "expected-version", versionRole: "version", revisionRole: "revision", storeRevisionRole: "store-revision",
	ignoredRole: "ignore",
}

func (r role) String() string {
	if r == unknownRole {
		return roleWords[ignoredRole]
	}
	return roleWords[r]
}

func (r role) isUsed() bool { return r != unknownRole && r != ignoredRole }

func (r role) isFlag() bool { return okRole <= r && r <= swappedRole }

func (r role) isVersion() bool { return expectedVersionRole <= r && r <= storeRevisionRole }

// section is a part of a record.
type section int

const (
	topLevel section = iota
	inInput
	inOutput
)

func wholeName(pattern string) *regexp.Regexp { return regexp.MustCompile(`^(` + pattern + `)$`) }

const (
	timeSuffix     = `(timestamp|time|ts|at)?` + unitPattern
	versionPattern = `(version|ver|revision|rev|generation|gen|modifyindex|etag)`
)

// roleNames match plain names. The first match counts.
var roleNames = [roles]*regexp.Regexp{
	callRole:     wholeName(`(t|ts|time)?(call|called|start|started|invoke|invoked|invocation|begin|requesttime)` + timeSuffix),
	returnRole:   wholeName(`(t|ts|time)?(return|returned|ret|end|ended|finish|finished|completed?|completion|responsetime)` + timeSuffix),
	clientRole:   wholeName(`(client|process|proc|worker|thread)(id)?|cid|pid`),
	nodeRole:     wholeName(`node`),
	functionRole: wholeName(`(op|operation)(type|kind|name)?|f|function|kind|type|method|action|command|cmd`),
	keyRole:      wholeName(`key|k|register|reg|object|obj|variable|var`),
	valueRole:    wholeName(`(write|put)?(value|val)|v|input|in|arg|written`),
	expectedRole: wholeName(`(old|expect|expected|compare)(value|val)?|from`),
	newRole:      wholeName(`new(value|val)?|to`),
	resultRole:   wholeName(`output|out|result|response|reply|got|observed|(read|return|returned|ret|got|observed)(value|val)`),
	statusRole:   wholeName(`(http)?(status|code|statuscode)|outcome`),
	errorRole:    wholeName(`(err|error|exception)(msg|message|text|str|string|code|no|kind|type)?|(err|error|fail|failure)?reason`),
	okRole:       wholeName(`ok|success|succeeded`),
	pendingRole:  wholeName(`unknown|indeterminate|ambiguous|pending|timedout|timeout|maybe`),
	foundRole:    wholeName(`found|exists|present`),
	swappedRole:  wholeName(`swapped|casok|casapplied`),
	ignoredRole:  wholeName(`|(op|req|request|seq)?id|index|seq|metadata|server|endpoint|attempts|retries|notes?|comment|(latency|duration).*`),
}

// hint is what the name of an unknown field suggests. Its values decide; see further.go.
type hint int

const (
	noHint hint = iota
	conditionHint
	versionHint
	replyHint
	foundHint
	effectHint
	remarkHint
	keyHint
	outcomeHint
	incidentalHint // where, when or at what cost an operation was executed
)

var hintNames = [...]*regexp.Regexp{
	conditionHint: wholeName(`(expect|expected|if|prev|old|base|cas|match)(mod)?` + versionPattern + `|ifmatch|casindex`),
	versionHint:   wholeName(`(mod|new|key|read|out|output|result)?` + versionPattern),
	replyHint:     wholeName(`(prev|previous|old|actual|current|witness)(value|val)?`),
	foundHint:     wholeName(`deleted(count)?|existed|removed|(rows)?affected(rows)?`),
	effectHint:    wholeName(`applied|ack|acked|acknowledged|committed|stored|accepted`),
	remarkHint:    wholeName(`metadata|notes?|comment`),
	keyHint:       wholeName(`(bucket|namespace|table|tenant|db|database|collection|keyspace|prefix|queue|topic|column|field|subkey)(id|name)?`),
	outcomeHint:   regexp.MustCompile(`err|fail|status|code|exit|^(rc|rv|res|state)$`),
	incidentalHint: regexp.MustCompile(`node|serve[rd]|host|replica|peer|member|leader|addr|target|region|zone|trace|span|session|` +
		`attempt|redirect|retr[iy]|elapsed|took|rtt|bytes|size|phase|latency|duration|goroutine|coordinator|nemesis|` +
		`(log|raft|commit|applied|apply|read)(index|idx)$|term$|^(client|op|req|request)?seq(uence)?(no|num|number)?$|` +
		`^(conn|connection|msg|rpc|correlation|client|worker|pod)(id|name)?$|^(lat|dur|wait)[mun]?s?$|` +
		`^(ballot|role|try|tries|hops|dest|port|via|dc|url|len|length)$`),
}

func firstMatch(patterns []*regexp.Regexp, name string) int {
	return max(0, slices.IndexFunc(patterns, func(pattern *regexp.Regexp) bool { return pattern != nil && pattern.MatchString(name) }))
}

// sectionNames match the plain name of a section, or of a column such as Input.Key.
var sectionNames = [...]*regexp.Regexp{
	inInput:  regexp.MustCompile(`^(?:input|in|request|req|args|command|cmd|operation|op)(.*)`),
	inOutput: regexp.MustCompile(`^(?:output|out|result|response|resp|reply)(.*)`),
}

// field is a field that the maps of a file have, with its part of the mapping.
type field struct {
	name, path string // such as Key and Input.Key
	in         section
	hint       hint
	numbers    notation // of a time

	role     role
	roleIn   map[string]role // the functions for which it has another role
	inEvents string          // the field of Jepsen that it stands for
	rules    []mapping.Rule  // of the user

	opens      section // if its value is a map
	hasRulesIn bool    // the user has named a field inside it
	inner      map[string]*field
	first      *field // of inner, in the last map
	next       *field // in the last map; the next map most likely has the same order

	isInRecords, isInEvents bool
	lastEvent               int               // the number of the last event that has it
	functions               map[string]string // by word
	outcomes                map[wordOfFunction]outcome
	unusedIn                []string        // functions
	versionsIn              map[string]bool // the functions in whose replies 0 is a version, and not Go's zero value
	isSetBySwaps            bool            // a cas has a value in it also if it has swapped
	spread                  spread
}

// newField reads the name of a field.
func newField(name string, outer *field) *field {
	plain := plainName(name)
	f := &field{name: name, path: name, in: max(outer.in, outer.opens), inEvents: lower(name)}
	if outer.path != "" {
		f.path = outer.path + "." + name
		f.inEvents = lower(f.path)
	}
	f.numbers = notationOf(plain, unitAtEnd)
	if outer.path != "" && outer.opens == topLevel { // only a rule has opened the outer field
		f.role = ignoredRole
		return f
	}

	f.role = roleOf(plain, f.in)
	if f.role == callRole || f.role == returnRole {
		f.numbers = notationOf(plain, roleNames[f.role])
	}
	for _, s := range []section{inInput, inOutput} {
		parts := sectionNames[s].FindStringSubmatch(plain)
		switch {
		case parts == nil || f.in != topLevel:
		case parts[1] == "":
			f.opens = s
		case f.role == unknownRole && (roleOf(parts[1], s) != unknownRole || strings.Contains(name, ".")):
			plain = parts[1]
			f.in = s
			f.role = roleOf(plain, s)
		}
	}

	f.hint = hint(firstMatch(hintNames[:], plain))
	if f.hint == versionHint && f.in == inInput {
		f.hint = conditionHint
	}
	return f
}

var unitAtEnd = regexp.MustCompile(`(?P<ms>ms|millis)$|(?P<us>micros)$|(?P<ns>ns|nanos)$`)

func roleOf(name string, in section) role {
	r := role(firstMatch(roleNames[:], name))
	switch {
	case in == topLevel:
		return r
	case r == callRole, r == returnRole: // such as the start and the end of a range
		return unknownRole
	case in == inOutput && r == expectedRole && hintNames[replyHint].MatchString(name):
		return unknownRole
	case r == clientRole, in == inOutput && r == keyRole:
		return ignoredRole
	case in == inOutput && r == valueRole:
		return resultRole
	case in == inOutput && r == functionRole:
		return statusRole
	}
	return r
}

// follow applies a rule of the user.
func (f *field) follow(rule mapping.Rule) {
	f.rules = append(f.rules, rule)
	if rule.Word != "" {
		return
	}

	declared := role(max(0, slices.Index(roleWords[:], rule.Meaning)))
	f.setRole(rule.Function, declared)
	if rule.Function == "" {
		f.opens = topLevel
		f.inEvents = eventFields[rule.Meaning]
	}
}

// setRole sets the role for a function, or for all if the function is empty.
func (f *field) setRole(function string, r role) {
	if function == "" {
		f.role = r
		return
	}
	if f.roleIn == nil {
		f.roleIn = map[string]role{}
	}
	f.roleIn[function] = r
}

func (f *field) roleFor(function string) role {
	if f.roleIn == nil {
		return f.role
	}
	r, differs := f.roleIn[function]
	if !differs {
		return f.role
	}
	return r
}

// isDeclared reports whether the user has given the field its role for this function, or for all if the function is empty.
func (f *field) isDeclared(function string) bool {
	return slices.ContainsFunc(f.rules, func(r mapping.Rule) bool { return r.Word == "" && r.Function == function })
}

// rule returns the role for a function, or for all, as a rule.
func (f *field) rule(function string) mapping.Rule {
	return mapping.Rule{Function: function, Field: f.path, Meaning: f.roleFor(function).String()}
}

// ask is fmt.Errorf for a refusal that a meaning of the field can settle, for a function or for all.
func (f *field) ask(function, format string, args ...any) error {
	return f.rule(function).Ask(advice.Fields, format, args...)
}
