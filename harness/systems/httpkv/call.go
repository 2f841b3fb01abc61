package httpkv

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"raftlab/harness/attempt"
)

// Call sends a request to a node, and returns the body of the reply. The history does not contain this request. If the status is
// 300 or higher, Call returns an error. Adapters use Call to implement harness.Inspector and other interfaces.
func (s *System) Call(ctx context.Context, method, endpoint, target string) ([]byte, error) {
	resp, body, err := s.fetch(ctx, endpoint, request{method: method, path: target}, s.header(request{}))
	if err == nil && resp.StatusCode >= 300 {
		err = fmt.Errorf("%s: %s %s: %s: %.200s", s.Name(), method, target, resp.Status, bytes.TrimSpace(body))
	}
	return body, err
}

func (s *System) sender() *attempt.Sender {
	s.asking.Do(func() { s.asker = attempt.Through(s.DialContext) })
	return s.asker
}

// ask sends a request that is not in the history, and follows no redirect. `form` is the request with its placeholders.
func (s *System) ask(ctx context.Context, endpoint string, form, r request, header http.Header) (*reply, error) {
	if s.GRPC != nil {
		got, err := s.call(ctx, endpoint, form, r, header)
		if err != nil {
			return nil, fmt.Errorf("%s: %s: %w", s.Name(), r, err)
		}
		return got, nil
	}

	resp, body, err := s.fetch(ctx, endpoint, r, header)
	if err != nil {
		return nil, err
	}
	return &reply{code(resp.StatusCode), body}, nil
}

func (s *System) fetch(ctx context.Context, endpoint string, r request, header http.Header) (*http.Response, []byte, error) {
	resp, body, err := s.sender().Fetch(ctx, r.method, "http://"+endpoint+r.path, header, []byte(r.body))
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %s: %w", s.Name(), r, err)
	}
	return resp, body, nil
}

// nextID returns a number above all earlier ones. A store may drop a request whose number it has seen, also in an earlier run.
func (s *System) nextID() int64 {
	s = cmp.Or(s.origin, s)
	s.firstID.CompareAndSwap(0, time.Now().UnixMicro())
	return s.firstID.Load() + s.idCount.Add(1)
}

// formatID returns a result of nextID as it stands in a request. For a field of 32 bits, it grows only within one run.
func (s *System) formatID(id int64) string {
	if s.GRPC != nil && s.GRPC.hasShortIDs.Load() {
		first := cmp.Or(s.origin, s).firstID.Load()
		id -= first - first%shortIDMax
	}
	return strconv.FormatInt(id, 10)
}

// header returns the header of a request, whose placeholders are not filled yet, from a sender that sends no other.
func (s *System) header(form request) http.Header {
	if len(s.Headers) == 0 {
		return s.headerFor(form, "", "")
	}
	id := s.formatID(s.nextID())
	return s.headerFor(form, id, id)
}

func (s *System) headerFor(form request, id, client string) http.Header {
	header := http.Header{}
	if form.body != "" {
		header.Set("Content-Type", form.contentType())
	}
	if s.Token != "" {
		header.Set("Authorization", "Bearer "+s.Token)
	}
	if s.Reconnect {
		header.Set("Connection", "close")
	}
	for name, value := range s.Headers {
		header.Set(name, strings.NewReplacer("{id}", id, "{client}", client).Replace(value))
	}
	return header
}

// Close closes the idle connections of Ready and Call.
func (s *System) Close() { s.sender().Close() }
