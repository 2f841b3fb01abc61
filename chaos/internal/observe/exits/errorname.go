package exits

import (
	"regexp"
	"strings"

	"raftlab/chaos/internal/observe/panics"
)

// This file names the error in a line. The text around one error varies with the call that has met it, so a declaration has only the name.

// libraryException matches the type of an exception with its package, as in redis.exceptions.ConnectionError. Its group is the type.
var libraryException = regexp.MustCompile(`\b((?:[A-Za-z_]\w*\.)+[A-Z]\w*(?:Error|Exception))(?::|$)`)

// generalException matches those that programs throw for any reason.
var generalException = regexp.MustCompile(`^(?:java\.(?:lang|util)\.|kotlin\.|java\.io\.IOException|System\.\w+$)`)

// socketErrors has the errors of socket calls and of getaddrinfo, with their texts in glibc, musl and Go.
var socketErrors = []struct {
	name    string
	pattern *regexp.Regexp
}{
	{"ECONNREFUSED", regexp.MustCompile(`\bECONNREFUSED\b|[Cc]onnection refused`)},
	{"ECONNRESET", regexp.MustCompile(`\bECONNRESET\b|[Cc]onnection reset by peer`)},
	{"EPIPE", regexp.MustCompile(`\bEPIPE\b|[Bb]roken pipe`)},
	{"ETIMEDOUT", regexp.MustCompile(`\bETIMEDOUT\b|[Cc]onnection timed out`)},
	{"EHOSTUNREACH", regexp.MustCompile(`\bEHOSTUNREACH\b|[Nn]o route to host|Host is unreachable`)},
	{"ENETUNREACH", regexp.MustCompile(`\bENETUNREACH\b|[Nn]etwork (?:is )?unreachable`)},
	{"ENOTFOUND", regexp.MustCompile(`\bENOTFOUND\b|Name or service not known|Name does not resolve|: no such host`)},
	{"EAI_AGAIN", regexp.MustCompile(`\bEAI_AGAIN\b|Temporary failure in name resolution|: server misbehaving`)},
}

// errorName returns the exception of a library or the socket error in a line, or an empty string. A programming error has no such name,
// whatever its message quotes.
func errorName(line string) string {
	if panics.ProgrammingError(line) != "" {
		return ""
	}

	if match := libraryException.FindStringSubmatch(strings.TrimSpace(line)); match != nil && !generalException.MatchString(match[1]) {
		return match[1]
	}
	for _, e := range socketErrors {
		if e.pattern.MatchString(line) {
			return e.name
		}
	}
	return ""
}
