//go:build live

package live

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func shop() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusCreated)
		fmt.Fprint(w, `{"ok":true}`)
	})
	mux.HandleFunc("DELETE /orders/{id}", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	mux.HandleFunc("GET /jobs", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "[]") })
	mux.HandleFunc("GET /feed", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, "HTTP/1.1 500 is only the body\r\n\r\n")
		w.(http.Flusher).Flush()
		fmt.Fprint(w, "order 123456703")
	})
	return mux
}

func fetch(client *http.Client, method, url string, body io.Reader, header ...string) {
	request := must(http.NewRequest(method, url, body))
	request.SetBasicAuth("app", password)
	if len(header) > 0 {
		request.Header.Set(header[0], header[1])
	}

	response := must(client.Do(request))
	must(io.ReadAll(response.Body))
	check(response.Body.Close())
}

func TestHTTP1(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(shop())
	defer server.Close()
	r := newRelay(t, "http1", server.Listener.Addr().String())
	url := "http://" + r.address
	client := server.Client()

	fetch(client, "POST", url+"/orders?token="+password, strings.NewReader(`{"id":123456701}`))
	fetch(client, "DELETE", url+"/orders/123456702", nil)
	fetch(client, "HEAD", url+"/jobs", nil)
	fetch(client, "GET", url+"/jobs", nil)
	fetch(client, "GET", url+"/feed", nil)
	fetch(client, "POST", url+"/orders", io.MultiReader(strings.NewReader("order=123456704")), "Expect", "100-continue")
	r.expect("POST /orders | durable …", "201 to POST /orders | reply durable id=1", "204 to DELETE /orders/ID | reply empty durable id=2",
		"200 to HEAD /jobs | reply", "200 to GET /jobs | reply empty", "200 to GET /feed | reply …",
		"201 to POST /orders | reply durable id=4")

	conn := must(net.Dial("tcp", r.address))
	defer conn.Close()
	fmt.Fprint(conn, "GET /jobs HTTP/1.1\r\nHost: a\r\n\r\nDELETE /orders/17 HTTP/1.1\r\nHost: a\r\n\r\n")
	replies := bufio.NewReader(conn)
	must(io.ReadAll(must(http.ReadResponse(replies, nil)).Body))
	must(http.ReadResponse(replies, nil))
	fmt.Fprint(conn, "GET /none HTTP/1.0\r\n\r\n")
	r.expect("GET /jobs; DELETE /orders/* | durable", "404 to GET /none | reply")
}

func TestTLS(t *testing.T) {
	t.Parallel()
	for name, version := range map[string]uint16{"tls12": tls.VersionTLS12, "tls13": tls.VersionTLS13} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewUnstartedServer(shop())
			server.TLS = &tls.Config{MaxVersion: version, CurvePreferences: []tls.CurveID{tls.X25519}}
			server.StartTLS()
			defer server.Close()
			r := newRelay(t, name, server.Listener.Addr().String())

			client := server.Client()
			fetch(client, "DELETE", "https://"+r.address+"/orders/1", nil)
			fetch(client, "DELETE", "https://"+r.address+"/orders/1234", nil)
			request := "about 192 bytes | opaque"
			reply := "reply of about 96 bytes to about 192 bytes | reply opaque"
			r.expect("handshake | setup", "reply to handshake | reply setup", request, reply, request, reply)
		})
	}
}
