package virtual

import (
	"strings"
	"testing"

	"raftlab/internal/text/mask"
)

func TestAQuotedRequestHasNoPartOfASecret(t *testing.T) {
	secret := "made-up-" + strings.Repeat("4711", 20)
	mask.Add(secret)

	if got := (request{text: "GET /kv/a?token=" + secret + " HTTP/1.1"}).String(); strings.Contains(got, "made-up") {
		t.Errorf("got %s", got)
	}
}

func TestThePrefaceOfHTTP2IsNotQuotedAsARequest(t *testing.T) {
	if got := (request{text: "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x0c\x04"}).String(); !strings.Contains(got, "gRPC") {
		t.Errorf("got %s", got)
	}
}
