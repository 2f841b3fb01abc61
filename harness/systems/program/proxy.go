package program

import (
	"bytes"
	"encoding/base64"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// loss is a fault that the proxy injects into one request.
type loss string

const (
	lostRequest loss = "a lost request" // the proxy closes the connection before the server has received the whole request
	lostAnswer  loss = "a lost reply"   // the proxy closes the connection when the server answers
	lateAnswer  loss = "a late reply"   // the answer never arrives, and the connection stays open
)

// proxy forwards connections to a server and can drop one request or its answer. Because the proxy does not know the
// protocol, it recognizes the request by a text that no other request contains, or by its position.
type proxy struct {
	listener net.Listener

	mu       sync.Mutex
	loss     loss
	texts    [][]byte // the proxy injects the fault into the first request that contains one of these texts; empty: no fault
	turn     int      // if it is not 0, the proxy injects the fault into the request with this number instead
	sent     int      // number of requests since the last call of lose
	answered bool     // the next data from a client begins a new request
	requests int      // number of requests since the last call of lose that contained one of the texts, or had the number `turn`
	accepted int
	open     []net.Conn
}

func newProxy(server string) (*proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	p := &proxy{listener: listener}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.mu.Lock()
			p.accepted++
			p.mu.Unlock()

			upstream, err := net.Dial("tcp", server)
			if err != nil {
				client.Close()
				continue
			}
			p.mu.Lock()
			p.open = append(p.open, client, upstream)
			p.mu.Unlock()

			c := &connection{proxy: p, client: client, server: upstream}
			go c.forwardRequests()
			go c.forwardAnswers()
		}
	}()
	return p, nil
}

func (p *proxy) close() {
	p.listener.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.open {
		conn.Close()
	}
}

func (p *proxy) connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted
}

// lose makes the proxy inject the fault l into the next request that contains text. If turn is not 0, the fault hits the request
// with this number instead: 1 is the next request. The result belongs to the previous call of lose: it is the number of requests
// that contained that text, or 0 if there was no request with that number.
func (p *proxy) lose(l loss, text string, turn int) (requests int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	requests = p.requests

	p.loss = l
	p.texts = encodings(text)
	p.turn = turn
	p.sent = 0
	p.answered = true
	p.requests = 0
	return requests
}

// encodings returns the text, and its base64 encodings. Because base64 encodes groups of three bytes, there are three encodings of a
// text inside a longer text. Characters that also depend on the bytes around the text are omitted.
func encodings(text string) [][]byte {
	if text == "" {
		return nil
	}
	found := [][]byte{[]byte(text)}
	for before := range 3 {
		// The text has only letters, digits and hyphens, so standard and URL-safe base64 give the same result.
		encoded := base64.RawStdEncoding.EncodeToString(append(make([]byte, before), text...))
		found = append(found, []byte(encoded[(before*8+5)/6:(before+len(text))*8/6]))
	}
	return found
}

// lossOf returns the fault to inject into a request, or an empty string.
func (p *proxy) lossOf(request []byte) loss {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.answered {
		p.sent++
		p.answered = false
	}

	hit := slices.ContainsFunc(p.texts, func(text []byte) bool { return bytes.Contains(request, text) })
	if p.turn > 0 {
		hit = p.sent == p.turn
	}
	if !hit {
		return ""
	}

	p.requests++
	if p.requests > 1 { // only the first request gets the fault
		return ""
	}
	return p.loss
}

type connection struct {
	proxy          *proxy
	client, server net.Conn

	mu   sync.Mutex
	loss loss
}

func (c *connection) forwardRequests() {
	defer c.server.Close()
	defer c.client.Close()

	buffer := make([]byte, 64<<10)
	var recent []byte // this read and the end of the previous one, because the text can be split between two reads
	for {
		n, err := c.client.Read(buffer)
		if err != nil {
			return
		}

		recent = append(recent[max(0, len(recent)-100):], buffer[:n]...)
		switch l := c.proxy.lossOf(recent); l {
		case "":
		case lostRequest:
			return
		default:
			recent = nil
			c.mu.Lock()
			c.loss = l
			c.mu.Unlock()
		}

		if _, err := c.server.Write(buffer[:n]); err != nil {
			return
		}
	}
}

func (c *connection) forwardAnswers() {
	buffer := make([]byte, 64<<10)
	for {
		n, err := c.server.Read(buffer)
		if err != nil {
			c.client.Close()
			return
		}

		c.mu.Lock()
		l := c.loss
		c.mu.Unlock()
		switch l {
		case lostAnswer:
			c.client.Close()
			return
		case lateAnswer:
			continue
		}

		c.proxy.mu.Lock()
		c.proxy.answered = true
		c.proxy.mu.Unlock()
		if _, err := c.client.Write(buffer[:n]); err != nil {
			return
		}
	}
}

// store is a key-value store in memory with the HTTP routes of raftd (node/API.md). The test of a client
// program uses this store if no cluster is given.
type store struct {
	mu     sync.Mutex
	writes int
	values map[string]entry
	status map[string]int // the key is a value; a write of this value is answered with this HTTP status
}

type entry struct{ value, etag string }

func newStore() *store { return &store{values: map[string]entry{}, status: map[string]int{}} }

// fail sets the HTTP status with which the store answers a write of this value. The store executes the write, unless the
// status is 503.
func (s *store) fail(value string, status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status[value] = status
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the connection broke before the end of the request
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	key := strings.TrimPrefix(r.URL.Path, "/")
	value := string(body)
	current, exists := s.values[key]
	condition := r.Header.Get("If-Match")
	switch {
	case r.Method == http.MethodGet && exists:
		w.Header().Set("ETag", current.etag)
		io.WriteString(w, current.value)
	case r.Method == http.MethodGet:
		w.WriteHeader(http.StatusNotFound)
	case s.status[value] == http.StatusServiceUnavailable:
		w.WriteHeader(http.StatusServiceUnavailable)
	case condition != "" && condition != current.etag:
		w.WriteHeader(http.StatusPreconditionFailed)
	case r.Method == http.MethodDelete:
		delete(s.values, key)
	default:
		s.writes++
		s.values[key] = entry{value, strconv.Quote(strconv.Itoa(s.writes))}
		w.Header().Set("ETag", s.values[key].etag)
		w.WriteHeader(max(s.status[value], http.StatusOK))
	}
}
