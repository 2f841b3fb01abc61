package application

import (
	"cmp"
	"fmt"
	"net/http"
)

// Answer is how a port has answered: a status of HTTP, or one of the constants.
type Answer int

const (
	Closed Answer = iota
	Open          // it accepts connections, and does not speak HTTP
	Silent        // it accepts connections, but has not answered a request in time
)

// IsHTTP reports whether the answer is a status.
func (a Answer) IsHTTP() bool { return a >= http.StatusContinue }

// Serves reports whether the answer shows a server that has started. A proxy answers 502 until the service behind it has.
func (a Answer) Serves() bool {
	return a == Open || (a.IsHTTP() && a < http.StatusInternalServerError)
}

// ShowsWork reports whether the answer is a sign of work. A server may send 4xx before any code of the application runs.
func (a Answer) ShowsWork() bool { return a.Serves() && a < http.StatusBadRequest }

// Absent reports whether no server is behind the port: it is closed, or a proxy says that its service is away.
func (a Answer) Absent() bool {
	return a == Closed || (a >= http.StatusBadGateway && a <= http.StatusGatewayTimeout)
}

// AsGoodAs reports whether a port answers as it did before, or better. A redirect is worse than a page, because a site that has lost its
// data redirects to its installer. The questions of the lab may have used up a limit of requests.
func (a Answer) AsGoodAs(usual Answer) bool {
	switch {
	case !usual.IsHTTP():
		return usual == Closed || a != Closed
	case !a.IsHTTP():
		return false
	}
	return a/100 <= usual/100 || a == http.StatusTooManyRequests
}

// Port is a published port, and an answer of it. In a record or a baseline, this is its answer before the first fault.
type Port struct {
	Number int    `json:"number"`
	Answer Answer `json:"answer"`
	Path   string `json:"path,omitempty"` // instead of /
	TLS    bool   `json:"tls,omitempty"`
}

// Says describes the answer, such as "answers GET / with 502".
func (p Port) Says() string {
	request := "GET " + cmp.Or(p.Path, "/")
	switch p.Answer {
	case Closed:
		return "accepts no connection"
	case Open:
		return "accepts connections"
	case Silent:
		return "does not answer " + request
	}
	return fmt.Sprintf("answers %s with %d", request, int(p.Answer))
}

// class is like Says, but names only the class of a status.
func (p Port) class() string {
	if p.Answer.IsHTTP() {
		return fmt.Sprintf("answers GET %s with %dxx", cmp.Or(p.Path, "/"), p.Answer/100)
	}
	return p.Says()
}
