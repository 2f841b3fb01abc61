package docker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"testing"
	"time"

	"raftlab/internal/harness/kvdtest"
)

func TestAContainerOfThisEngineAnswers(t *testing.T) {
	needDocker(t)
	if err := CheckReach(t.Context(), Options{RunID: fmt.Sprintf("test-%d-reach", os.Getpid()), AgentImage: image}); err != nil {
		t.Error(err)
	}
}

// A proxy of the API stands for an engine on another machine. Each port that it names leads to a listener that only accepts connections.
func TestAnEngineWhosePortsAreOutOfReachIsRefusedBeforeANodeStarts(t *testing.T) {
	needDocker(t)
	e, err := connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer e.close()
	if lab, _ := e.findSelf(t.Context()); lab.container != "" {
		t.Skip("in a container of the engine, the lab needs no published port")
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	wrongPort := fmt.Appendf(nil, `"HostPort":"%d"`, silent.Addr().(*net.TCPAddr).Port)

	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return e.api.Dialer()(ctx) }
	far := httptest.NewServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true},
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(&url.URL{Scheme: "http", Host: "engine"}) },
		ModifyResponse: func(r *http.Response) error {
			defer r.Body.Close()
			body, err := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(regexp.MustCompile(`"HostPort":"\d+"`).ReplaceAll(body, wrongPort)))
			r.Header.Del("Content-Length")
			return err
		},
	})
	defer far.Close()
	t.Setenv("DOCKER_HOST", "tcp://"+far.Listener.Addr().String())

	_, err = Start(kvdtest.Deadline(t, 2*time.Minute), kvdtest.New(image, ""), Options{Nodes: 1, RunID: fmt.Sprintf("test-%d-far", os.Getpid())})

	if !errors.Is(err, errOutOfReach) {
		t.Errorf("Start returned %v, want an error that says that the containers are out of reach", err)
	}
}
