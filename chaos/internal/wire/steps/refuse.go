package steps

import (
	"slices"
	"strings"
	"time"
)

// Refuse answers a request with an error of its protocol, in the name of its server.
const Refuse Fault = "refuse"

var refuse = Type{
	Fault:    Refuse,
	Name:     "refuse",
	What:     "a store or an outside service does not execute the request, and answers with an error: once, or up to 12 times in a row",
	Sentence: "RECEIVER answers MESSAGE from SENDER with ERROR",
	Loses:    true,
	Within:   10 * time.Second,
	Repeats:  true,
	// A service that needs another gives its own errors when that one fails.
	Fair: func(s Site) bool { return s.Sender != Load && (s.ToStore || s.ToOutside) },
	Act:  Moment.Refuse,
}

// Errors has the codes of protocol.Message.Errors: those of HTTP, Redis, PostgreSQL and MySQL.
var Errors = strings.Fields("500 503 429 MISCONF READONLY BUSY 57014 40P01 40001 1205 1213")

// ErrorAmong returns the error that the strike gives to a request that can get these, or an empty string.
func (s Strike) ErrorAmong(errors string) string {
	if s.Error == "" {
		first, _, _ := strings.Cut(errors, " ")
		return first
	}
	if slices.Contains(strings.Fields(errors), s.Error) {
		return s.Error
	}
	return ""
}

// IsPossibleWith reports whether the strike can hit a message that can get these errors.
func (s Strike) IsPossibleWith(errors string) bool {
	return s.Fault != Refuse || s.ErrorAmong(errors) != ""
}

func (s Strike) errorPhrase() string {
	if s.Error == "" {
		return "an error"
	}
	return "the error " + s.Error
}

// IsDatabase reports whether a service speaks Redis, PostgreSQL or MySQL, by the errors that it can give.
func (c Catalog) IsDatabase(service string) bool {
	isQuery := func(call Listed) bool {
		return call.Receiver == service && call.Errors != "" && !strings.HasPrefix(call.Errors, "500")
	}
	hasQuery := func(r Request) bool { return slices.ContainsFunc(r.Steps, isQuery) }
	return slices.ContainsFunc(c.Requests, hasQuery) || slices.ContainsFunc(c.Background, isQuery)
}
