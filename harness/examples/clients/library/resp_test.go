package main

import (
	"bufio"
	"fmt"
	"net/textproto"
	"strings"
	"testing"
)

func TestACommandInRESPGetsItsReplyAsTextOrAsAnError(t *testing.T) {
	for reply, want := range map[string]string{
		"+OK\r\n":                      `"OK" <nil>`,
		"$2\r\nv1\r\n":                 `"v1" <nil>`,
		"$0\r\n\r\n":                   `"" <nil>`,
		"$4\r\na\r\nb\r\n":             `"a\r\nb" <nil>`,
		"*2\r\n$4\r\nterm\r\n:3\r\n":   `"term 3" <nil>`,
		"$-1\r\n":                      `"" no such key`,
		"-MOVED 0 n2:6379\r\n":         `"" MOVED 0 n2:6379`,
		"$3\r\nv1":                     `"" incomplete RESP string "v1\r\n": EOF`,
		"HTTP/1.1 400 Bad Request\r\n": `"" unknown RESP reply "HTTP/1.1 400 Bad Request"`,
	} {
		var sent strings.Builder
		c := textproto.Conn{
			Reader: *textproto.NewReader(bufio.NewReader(strings.NewReader(reply))),
			Writer: *textproto.NewWriter(bufio.NewWriter(&sent)),
		}

		text, err := askRESP(&c, "GET", "k%d")
		if got := fmt.Sprintf("%q %v", text, err); got != want || sent.String() != "*2\r\n$3\r\nGET\r\n$3\r\nk%d\r\n" {
			t.Errorf("%q: sent %q and got %s, want %s", reply, &sent, got, want)
		}
	}
}
