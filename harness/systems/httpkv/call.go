package httpkv

import (
	"bytes"
	"context"
	"fmt"
	"net/http"

	"raftlab/harness/attempt"
)

// Call sends a request to a node, and returns the body of the reply. The history does not contain this request. If the status is
// 300 or higher, Call returns an error. Adapters use Call to implement harness.Inspector and other interfaces.
func (s *System) Call(ctx context.Context, method, endpoint, target string) ([]byte, error) {
	resp, body, err := s.ask(ctx, endpoint, request{method: method, path: target}, s.header())
	if err == nil && resp.StatusCode >= 300 {
		err = fmt.Errorf("%s: %s %s: %s: %.200s", s.Name(), method, target, resp.Status, bytes.TrimSpace(body))
	}
	return body, err
}

func (s *System) sender() *attempt.Sender {
	s.asking.Do(func() { s.asker = attempt.Through(s.DialContext) })
	return s.asker
}

func (s *System) ask(ctx context.Context, endpoint string, r request, header http.Header) (*http.Response, []byte, error) {
	resp, body, err := s.sender().Fetch(ctx, r.method, "http://"+endpoint+r.path, header, []byte(r.body))
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %s: %w", s.Name(), r, err)
	}
	return resp, body, nil
}

func (s *System) header() http.Header {
	header := http.Header{}
	if s.Token != "" {
		header.Set("Authorization", "Bearer "+s.Token)
	}
	if s.Reconnect {
		header.Set("Connection", "close")
	}
	return header
}

// Close closes the idle connections of Ready and Call.
func (s *System) Close() { s.sender().Close() }
