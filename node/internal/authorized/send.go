// Package authorized sends requests for a caller that has several tokens. While a token is replaced, the nodes know different ones.
package authorized

import (
	"net/http"

	"raftlab/node/transport"
)

// Send sends a request without a body with one token after the other, until the reply is not 401. If the cluster has no token, `tokens` is
// empty.
func Send(do func(*http.Request) (*http.Response, error), request *http.Request, tokens []string) (*http.Response, error) {
	if len(tokens) == 0 {
		tokens = []string{""}
	}

	for {
		next := request.Clone(request.Context())
		transport.Authorize(next.Header, tokens[0])
		tokens = tokens[1:]

		reply, err := do(next)
		if err != nil || reply.StatusCode != http.StatusUnauthorized || len(tokens) == 0 {
			return reply, err
		}
		reply.Body.Close()
	}
}
