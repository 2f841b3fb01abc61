package httpkv

import (
	"net/http"
	"slices"

	"raftlab/harness/attempt"
	"raftlab/linearizability"
)

// untaggedMax is the number of gets without an ETag after which the adapter concludes that the store sends no ETags.
const untaggedMax = 10

// usesETags reports whether a cas is a put with the header If-Match.
func (s *System) usesETags() bool {
	line := s.Requests[linearizability.CAS]
	return s.GRPC == nil && (line == "" || line == IfMatch)
}

// checkETags returns an error if clients cannot execute a cas, because the store sends no ETags or refuses its own.
func (s *System) checkETags() error {
	if !s.usesETags() || !slices.Contains(s.Kinds(), linearizability.CAS) {
		return nil
	}

	without := "remove cas from Functions"
	if len(s.Requests) > 0 {
		without = "delete this request"
	}
	if n := s.untagged.Load(); n >= untaggedMax && !s.tagged.Load() {
		return s.wrong("cas", "the adapter sends a cas with the ETag of the old value, but no reply to %d gets contained an ETag; "+
			"send ETags, or %s", n, without)
	}
	if s.weak.Load() && !s.matched.Load() {
		return s.wrong("cas", `the store sends weak ETags such as W/"1", and If-Match never matches them (RFC 9110, section 13.1.1), so every cas is refused; `+
			"send strong ETags, or %s; a proxy that compresses replies also makes ETags weak", without)
	}
	return nil
}

// compared corrects the result of a cas with a weak ETag. A store that follows RFC 9110 refuses the ETag even if the key has the expected
// value. Some stores compare the text of the ETags instead, so their refusals are valid.
func (s *System) compared(key, tag string, resp *http.Response, result *linearizability.Result) {
	switch {
	case result.Swapped:
		s.matched.Store(true)
	case resp.StatusCode == http.StatusPreconditionFailed && !s.matched.Load():
		s.refused.Store(key, tag)
		*result = attempt.Failed("%s: If-Match never matches the weak ETag %s", resp.Status, tag)
	}
}
