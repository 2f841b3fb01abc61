package httpkv

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
)

// This file reads the replies of stores that send the status 200 with a refusal too.

var (
	errorField   = regexp.MustCompile(`(?i)^err(ors?)?$`)
	successWord  = regexp.MustCompile(`(?i)^(ok|success)$`)
	failureWord  = regexp.MustCompile(`(?i)^(error|fail(ed|ure)?)$`)
	falseIfBlank = regexp.MustCompile(`(?i)^(found|exists|err(ors?)?|(wrong|not).?leader)$`)
)

// reportsError reports whether the body is JSON with an error, at any depth.
func (r reply) reportsError() bool {
	d := parseDocument(r.body)
	return d != nil && anyField("", d.root, isError)
}

// isBlank reports whether the reply has nothing that could be a refusal in words that the description does not list.
func (r reply) isBlank() bool {
	if len(bytes.TrimSpace(r.body)) == 0 {
		return true
	}
	d := parseDocument(r.body)
	return d != nil && !anyField("", d.root, saysSomething)
}

// anyField reports whether a field of JSON, or one below it, passes the test. The items of an array have the name of the array.
func anyField(name string, value any, test func(name string, value any) bool) bool {
	if test(name, value) {
		return true
	}

	switch value := value.(type) {
	case []any:
		return slices.ContainsFunc(value, func(item any) bool { return anyField(name, item, test) })
	case map[string]any:
		for name, field := range value {
			if anyField(name, field, test) {
				return true
			}
		}
	}
	return false
}

func isError(name string, value any) bool {
	if errorField.MatchString(name) {
		return anyField(name, value, saysSomething)
	}
	text, _ := value.(string)
	return successWord.MatchString(name) && value == false || failureWord.MatchString(text)
}

func saysSomething(name string, value any) bool {
	switch value := value.(type) {
	case string:
		return value != "" && name != "key" && !successWord.MatchString(value)
	case json.Number:
		return value != "0"
	case bool:
		return value && !successWord.MatchString(name) || !value && !falseIfBlank.MatchString(name)
	}
	return false
}
