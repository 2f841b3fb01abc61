package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
)

// errTokensUnread means that a node has refused the token, and that Config.Tokens has failed. A file is empty for a moment while it is
// written, so this error is not final.
var errTokensUnread = errors.New("the node rejected the token, and no other token could be read")

// firstToken returns the token that a new client sends.
func (c *Config) firstToken() (string, error) {
	if c.Tokens != nil && c.Token != "" {
		return "", errors.New("set either Token or Tokens")
	}

	tokens, err := c.readTokens()
	if err != nil || len(tokens) == 0 {
		return "", err
	}
	return tokens[0], nil
}

func (c *Config) readTokens() (tokens []string, err error) {
	tokens = []string{c.Token}
	if c.Tokens != nil {
		tokens, err = c.Tokens()
	}

	if slices.ContainsFunc(tokens, func(token string) bool { return !fitsHeader(token) }) {
		return nil, errors.New("the token contains a control character; if it was read from a file, trim the trailing newline")
	}
	return tokens, err
}

// send sends a request to one node. If the node refuses the token, send reads the tokens again and tries the others. `refusals` counts the
// requests that the node has refused before the returned reply or error; they had no effect.
func (c *Client) send(ctx context.Context, node string, w *call) (reply *http.Response, refusals int32, err error) {
	var refused []string
	for token := *c.token.Load(); ; refusals++ {
		request, err := c.newRequest(ctx, node, w, token)
		if err != nil {
			return nil, refusals, err
		}
		reply, err := c.http.Do(request)
		if err != nil {
			return nil, refusals, err
		}

		a := answer{status: reply.StatusCode, header: reply.Header}
		if a.status != http.StatusUnauthorized || !a.fromNode() {
			if refusals > 0 {
				c.token.Store(new(token))
			}
			return reply, refusals, nil
		}

		refused = append(refused, token)
		tokens, err := c.config.readTokens()
		next := slices.IndexFunc(tokens, func(token string) bool { return !slices.Contains(refused, token) })
		if err == nil && next < 0 {
			return reply, refusals, nil
		}
		_ = reply.Body.Close()
		if err != nil {
			return nil, refusals + 1, fmt.Errorf("%w: %w", errTokensUnread, err)
		}
		token = tokens[next]
	}
}
