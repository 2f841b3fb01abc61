package server

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/mergedread"
	"raftlab/raft"
)

// checkHeaders refuses a request if its URL and headers are too large. net/http also has a limit, but replies in plain text.
func checkHeaders(r *http.Request) *failure {
	size := len(r.RequestURI)
	for name, values := range r.Header {
		for _, value := range values {
			size += len(name) + len(": ") + len(value) + len("\r\n")
		}
	}
	if size <= headerBytesMax {
		return nil
	}
	return refuse(http.StatusRequestHeaderFieldsTooLarge, "headers_too_large", "the URL and headers total %d bytes; the limit is %d", size, headerBytesMax)
}

// parameters are the parsed query parameters of a request.
type parameters struct {
	timeout     time.Duration
	stale       bool // consistency=stale
	redirect    bool
	minIndex    raft.Index
	at          raft.Index // a list must show the state after this entry
	prefix      string
	all         bool // all keys are meant, and the prefix is not empty by accident
	count       bool
	delimiter   string
	after       string
	limit       int
	verbose     bool
	replace     bool
	to          string // address or id of the member that should become leader
	ttl         time.Duration
	keepTTL     bool
	renewals    bool
	values      bool
	omitLarge   bool
	key, cursor string
	progress    time.Duration
}

var (
	readParameters     = []string{"timeout", "consistency", "redirect", "min_index"}
	listParameters     = append([]string{"prefix", "after", "limit", "values", "at", "delimiter", "count"}, readParameters...)
	writeParameters    = []string{"timeout", "consistency", "redirect"}
	putParameters      = append([]string{"ttl", "keep_ttl"}, writeParameters...)
	txnParameters      = append([]string{mergedread.Parameter}, writeParameters...)
	prefixParameters   = append([]string{"prefix", "all"}, writeParameters...)
	watchParameters    = []string{"prefix", "key", "cursor", "progress", "renewals", "timeout"}
	changeParameters   = []string{"timeout", "redirect"}
	joinParameters     = append([]string{"replace"}, changeParameters...)
	transferParameters = []string{"timeout", "redirect", "to"}
)

const (
	limitDefault = 100
	limitMax     = 1000
)

// parseParameters parses the query. It refuses parameters that the route does not accept.
func parseParameters(r *http.Request, allowed ...string) (parameters, *failure) {
	p := parameters{timeout: requestTimeout, limit: limitDefault, progress: progressDefault}
	if r.URL.RawQuery == "" {
		return p, nil
	}
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return p, refuse(http.StatusBadRequest, "bad_parameter", "cannot parse the query: %v", err)
	}
	for name, values := range query {
		switch {
		case !slices.Contains(allowed, name):
			return p, refuse(http.StatusBadRequest, "bad_parameter", "unknown parameter %q; this route accepts: %s", name, cmp.Or(strings.Join(allowed, " "), "none"))
		case len(values) > 1:
			return p, refuse(http.StatusBadRequest, "bad_parameter", "parameter %q is given %d times", name, len(values))
		}
		if rule := p.set(name, values[0]); rule != "" {
			return p, refuse(http.StatusBadRequest, "bad_parameter", "%s=%q: must be %s", name, values[0], rule)
		}
	}
	return p, nil
}

// set stores a parameter. If the value is invalid, set returns a description of the valid values.
func (p *parameters) set(name, value string) (rule string) {
	var err error
	switch name {
	case "timeout":
		p.timeout, err = time.ParseDuration(value)
		if err != nil || p.timeout <= 0 || p.timeout > timeoutMax {
			return fmt.Sprintf("a positive duration such as 500ms or 2s, at most %v", timeoutMax)
		}
	case "consistency":
		p.stale = value == "stale"
		if value != "stale" && value != "linearizable" {
			return "linearizable or stale"
		}
	case "redirect":
		return setBool(&p.redirect, value)
	case "replace":
		return setBool(&p.replace, value)
	case "verbose":
		return setBool(&p.verbose, value)
	case "min_index":
		n, err := strconv.ParseUint(value, 10, 64)
		if err != nil {
			return "a log index, such as a response's Raft-Index"
		}
		p.minIndex = raft.Index(n)
	case "at":
		n, err := strconv.ParseUint(value, 10, 64)
		if p.at = raft.Index(n); err != nil || n == 0 {
			return "the index of the listing's first page"
		}
	case "to":
		if p.to = value; value == "" || len(value) > 260 {
			return "a member's address or ID, as listed by GET /__pyraft/peers"
		}
	case "limit":
		p.limit, err = strconv.Atoi(value)
		if err != nil || p.limit < 1 || p.limit > limitMax {
			return fmt.Sprintf("a number from 1 to %d", limitMax)
		}
	case "prefix":
		return setKey(&p.prefix, value)
	case "all":
		p.all = strings.EqualFold(value, "true")
		if !p.all && !strings.EqualFold(value, "false") { // unlike setBool, because an unset variable of a script must not delete all keys
			return "true or false"
		}
	case "count":
		return setBool(&p.count, value)
	case "delimiter":
		if value == "" {
			return "the separator between key levels, such as /"
		}
		return setKey(&p.delimiter, value)
	case "after":
		return setKey(&p.after, value)
	case "key":
		if value == "" {
			return "a key; omit it to watch all keys"
		}
		return setKey(&p.key, value)
	case "cursor":
		p.cursor = value
	case "values":
		return setBool(&p.values, value)
	case mergedread.Parameter:
		return setBool(&p.omitLarge, value)
	case "keep_ttl":
		return setBool(&p.keepTTL, value)
	case "renewals":
		return setBool(&p.renewals, value)
	case "ttl":
		return setDuration(&p.ttl, value, kv.TTLMin, kv.TTLMax)
	case "progress":
		return setDuration(&p.progress, value, progressMin, timeoutMax)
	}
	return ""
}

func setDuration(to *time.Duration, value string, least, most time.Duration) (rule string) {
	var err error
	if *to, err = time.ParseDuration(value); err != nil || *to < least || *to > most {
		return fmt.Sprintf("a duration with a unit, such as 10s, from %v to %v", least, most)
	}
	return ""
}

func setBool(to *bool, value string) (rule string) {
	value = strings.ToLower(value) // Python writes True
	*to = value == "" || value == "1" || value == "true"
	if !*to && value != "0" && value != "false" {
		return "empty, true or false"
	}
	return ""
}

func setKey(to *string, value string) (rule string) {
	if *to = value; len(value) > kv.KeyBytesMax || !utf8.ValidString(value) {
		return fmt.Sprintf("at most %d bytes of UTF-8", kv.KeyBytesMax)
	}
	return ""
}
