package virtual

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"time"

	"raftlab/internal/sorted"
	"raftlab/internal/text/mask"
	"raftlab/internal/virtual/wire"
)

// This file remembers what a guest was asked, so that the lab can say which request has met a loop.

// request is the beginning of what has arrived on an accepted connection since the guest last wrote to it.
type request struct {
	at   time.Time
	text string
	from net.IP
}

const requestBytesMax = 200

func (s *socket) noteRequest(data []byte) {
	if s.id >= wire.FirstAccepted && s.pending.text == "" {
		text := string(data[:min(len(data), requestBytesMax)])
		s.pending = request{at: time.Now(), text: text, from: s.conn.RemoteAddr().(*net.TCPAddr).IP}
	}
}

func (s *socket) noteReply() {
	if s.pending.text != "" {
		s.g.served = true
		s.g.answered = s.pending
		s.pending = request{}
	}
}

// describeRequest names the oldest request of a client without a reply. If there is none, it names the latest request of anyone: a peer
// may never expect a reply, and a node may loop after it has answered.
func (g *guest) describeRequest() string {
	var oldest request
	latest := g.answered
	for _, s := range sorted.Values(g.sockets) {
		r := s.pending
		if r.from.Equal(g.k.clients) && (oldest.text == "" || r.at.Before(oldest.at)) {
			oldest = r
		}
		if r.at.After(latest.at) {
			latest = r
		}
	}

	switch {
	case oldest.text != "":
		return "; the pending request was " + oldest.String()
	case latest.text != "":
		return "; its last request was " + latest.String()
	}
	return ""
}

var printable = regexp.MustCompile(`[ -~]{3,}`)

// String returns the method and the path of an HTTP request. Of another protocol, it returns what is readable, such as the key.
func (r request) String() string {
	if strings.HasPrefix(r.text, "PRI * HTTP/2.0") { // the compressed headers follow this preface
		return "a call in gRPC or HTTP/2"
	}

	text, _, _ := strings.Cut(mask.Text(r.text), " HTTP/1.")
	words := printable.FindAllString(text, -1)
	if len(words) == 0 {
		return "a binary message"
	}
	return fmt.Sprintf("%.80q", strings.Join(words, " "))
}
