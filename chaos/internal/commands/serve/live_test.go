package serve

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chromedp/chromedp"

	"raftlab/chaos/internal/labtest/browser"
	"raftlab/harness"
	"raftlab/harness/cluster/process"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
	"raftlab/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(browser.Main(m)) }

func cluster(t *testing.T) (*process.Cluster, *raftkv.System) {
	t.Helper()
	dir := t.TempDir()
	binary := filepath.Join(dir, "raftd")
	if said, err := testenv.Build(binary, "raftlab/node/cmd/raftd", "-tags", "lab").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v: %s", err, said)
	}
	system := raftkv.New(raftkv.Options{Binary: binary})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := process.Start(ctx, system, process.Options{Nodes: 5, Dir: filepath.Join(dir, "data")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := c.Close(context.Background()); err != nil {
			t.Error(err)
		}
		system.Close()
	})
	return c, system
}

func leader(t *testing.T, c harness.Cluster, s harness.System) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	node, _, err := polling.AwaitLeader(ctx, c, s)
	if err != nil {
		t.Fatal(err)
	}
	return node
}

func endpoint(t *testing.T, c harness.Cluster, node string) string {
	t.Helper()
	at, err := c.Endpoint(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	return at
}

func writeKeys(t *testing.T, at string, n int) {
	t.Helper()
	for i := range n {
		request, err := http.NewRequestWithContext(t.Context(), "PUT", fmt.Sprintf("http://%s/v1/kv/key-%d", at, i), strings.NewReader("v"))
		if err != nil {
			t.Fatal(err)
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != 200 {
			t.Fatal(response.Status)
		}
	}
}

func shown(tab *browser.Tab, id string) string {
	return tab.Text("document.getElementById('" + id + "').textContent")
}

func TestTheNodePageShowsTheNewLeaderAfterAKill(t *testing.T) {
	tab := browser.Open(t, 1280, "light")
	c, system := cluster(t)
	old := leader(t, c, system)
	other := map[string]string{"n1": "n2"}[old]
	if other == "" {
		other = "n1"
	}
	port := func(node string) string {
		for _, p := range c.Nodes() {
			if p.Name == node {
				_, port, _ := net.SplitHostPort(p.Address)
				return ":" + port
			}
		}
		return ""
	}
	writeKeys(t, endpoint(t, c, other), 100)
	tab.Do(chromedp.Navigate("http://" + endpoint(t, c, other) + "/"))
	tab.Await("the page names the leader", `document.getElementById("state").textContent.startsWith("`+port(old)+` is the leader in term ")`)
	tab.Await("the page says that all five nodes answer", `document.getElementById("pulse").textContent.startsWith("5 of 5 nodes responding, 5 voting")`)

	tab.Do(chromedp.Click(chromedp.CSS("#try button")))
	tab.Await("the form shows the reply to the write", `document.getElementById("answer").textContent.startsWith("200 OK")`)
	if got := shown(tab, "curl"); got != "curl -fsS -X PUT --data-raw hello http://"+endpoint(t, c, other)+"/v1/kv/greeting" {
		t.Errorf("the page shows the command %q, want a curl command that repeats the write", got)
	}
	said, err := exec.Command("sh", "-c", strings.Replace(shown(tab, "curl"), "-X PUT --data-raw hello ", "", 1)).Output()
	if err != nil || string(said) != "hello" {
		t.Errorf("the curl command of the page returned %q (%v), want the written value hello", said, err)
	}
	tab.Await("the page shows the write as applied on all five nodes", `[...document.querySelectorAll("#logs .strip")].filter(s => s.lastChild.className.endsWith("applied")).length === 5`)
	if got := tab.Text(`document.getElementById("lab").checkVisibility()`); got != "false" {
		t.Error("the page of a node has buttons for faults, want none")
	}
	tab.Picture("live-node-light")

	killed := time.Now()
	if err := c.Kill(t.Context(), old, 9); err != nil {
		t.Fatal(err)
	}
	fresh := leader(t, c, system)
	tab.Await("the new leader is shown", `document.getElementById("state").textContent.startsWith("`+port(fresh)+` is the leader in term ")`)
	tab.Await("the dead node is shown as not running", `[...document.querySelectorAll("#members g.down .name")].map(e => e.textContent).join() === "`+port(old)+`"`)
	tab.Await("no link is shown as cut", `document.querySelectorAll("#links .cut").length === 0`)
	tab.Await("the page shows the number of requests per second", `parseFloat(document.querySelector("#history strong").textContent) >= 0`)
	tab.Await("the list of events contains an election", `document.getElementById("feed").textContent.includes("leader")`)
	tab.Picture("live-node-killed")
	before := time.Since(killed).Seconds()
	tab.Do(chromedp.EmulateViewport(400, 900), chromedp.Reload())
	tab.Await("the page shows the cluster again", `document.getElementById("state").textContent.startsWith("`+port(fresh)+` is the leader in term ")`)
	tab.Await("after a reload, the page still shows how long the killed node has not answered", `/for [\d.]+ s/.test(document.querySelector("#members .down").textContent)`)
	var silent float64
	fmt.Sscan(tab.Text(`document.querySelector("#members .down").textContent.match(/for ([\d.]+) s/)[1]`), &silent)
	if after := time.Since(killed).Seconds(); silent < before-1 || silent > after+2 {
		t.Errorf("the page says that the killed node has not answered for %.1f s, but the kill was %.1f s ago", silent, after)
	}
	if got := tab.Text("document.documentElement.scrollWidth"); got != "400" {
		t.Errorf("with a hundred keys, the page is %s pixels wide, on a screen of 400 pixels", got)
	}
	for _, said := range tab.Errors() {
		t.Errorf("the page reported an error: %s", said)
	}
}

func TestTheLivePageCanInjectAndHealFaults(t *testing.T) {
	tab := browser.Open(t, 1280, "dark")
	c, system := cluster(t)
	cluster := NewLiveCluster(c, system)
	server := httptest.NewServer(New(Config{Runs: t.TempDir(), Loopback: true, Live: cluster}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		cluster.Close()
	})
	old := leader(t, c, system)
	tab.Do(chromedp.Navigate(server.URL + "/live"))
	tab.Await("the page names the leader", `document.getElementById("state").textContent.startsWith("`+old+` is the leader in term ")`)
	tab.Do(chromedp.Click(chromedp.CSS(`#lab [data-do=partition][data-node=leader]`)))
	tab.Await("the page reports the partition as injected", `document.getElementById("done").textContent === "injected partition `+old+`"`)
	tab.Await("the page names another leader", `/^n\d is the leader in term \d+$/.test(document.getElementById("state").textContent) && !document.getElementById("state").textContent.startsWith("`+old+` ")`)
	tab.Await("links to the old leader are cut", `document.querySelectorAll("#links .cut").length >= 8`)
	tab.Await("the old leader is shown as partitioned, not as dead", `[...document.querySelectorAll("#members g")].some((g) => g.textContent.includes("partitioned") && !g.getAttribute("class").includes("down"))`)
	tab.Picture("live-lab-partition")
	tab.Do(chromedp.Evaluate[chromedp.Void](`document.getElementById("at").value = "`+leader(t, c, system)+`"`), chromedp.Click(chromedp.CSS("#try button")))
	tab.Await("the form writes a key", `document.getElementById("answer").textContent.startsWith("200 OK")`)
	tab.Await("the list of events names the nodes", `[...document.querySelectorAll("#feed li span")].some((e) => /^n\d@\d+ /.test(e.textContent))`)
	tab.Do(chromedp.Reload())
	tab.Await("after a reload, the page shows the active fault", `document.getElementById("faults").textContent === "partition `+old+`"`)
	tab.Do(chromedp.Click(chromedp.CSS(`#lab [data-do=heal]`)))
	tab.Await("the page reports the heal and the evidence of the fault", `document.getElementById("done").textContent.startsWith("healed partition ") && document.getElementById("done").textContent.includes("; verified: ")`)
	tab.Await("no link is cut", `document.querySelectorAll("#links .cut").length === 0`)
	if got := tab.Text(`document.querySelectorAll("#faults li").length`); got != "0" {
		t.Errorf("%s faults are listed after the heal, want none", got)
	}

	second := leader(t, c, system)
	tab.Do(chromedp.Click(chromedp.CSS(`#lab [data-do=kill][data-node=leader]`)))
	tab.Await("the killed node is shown as not running", `[...document.querySelectorAll("#members g.down .name")].map(e => e.textContent).join() === "`+second+`"`)
	tab.Await("the page names a new leader", `!document.getElementById("state").textContent.startsWith("`+second+` ") && document.getElementById("state").textContent.includes(" is the leader in term ")`)
	tab.Picture("live-lab-killed")
	tab.Do(chromedp.Click(chromedp.CSS(`#lab [data-do=heal]`)))
	tab.Await("the page says that all five nodes answer again", `document.getElementById("pulse").textContent.startsWith("5 of 5 nodes responding")`)
	for _, said := range tab.Errors() {
		t.Errorf("the page reported an error: %s", said)
	}
}

func post(t *testing.T, h http.Handler, path, body string, change func(*http.Request)) (int, string) {
	t.Helper()
	r := httptest.NewRequest("POST", "http://127.0.0.1:8090"+path, strings.NewReader(body))
	if change != nil {
		change(r)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	said, _ := io.ReadAll(w.Result().Body)
	return w.Code, string(said)
}

// noProcesses is a cluster of two nodes that do not run.
type noProcesses struct{ harness.Cluster }

func (noProcesses) Nodes() []harness.Node { return []harness.Node{{Name: "n1"}, {Name: "n2"}} }
func (noProcesses) Backend() string       { return "process" }

func TestOnlyPagesOfAServerOnLoopbackCanInjectFaults(t *testing.T) {
	cluster := NewLiveCluster(noProcesses{}, nil)
	const kill = `{"do":"kill","node":"n9"}`
	loopback, open := New(Config{Runs: t.TempDir(), Loopback: true, Live: cluster}), New(Config{Runs: t.TempDir(), Live: cluster})
	for name, c := range map[string]struct {
		handler http.Handler
		body    string
		change  func(*http.Request)
		code    int
		want    string
	}{
		"a server that other machines can reach":            {open, kill, nil, 404, ""},
		"a page of another site":                            {loopback, kill, func(r *http.Request) { r.Header.Set("Sec-Fetch-Site", "cross-site") }, 403, "pages of other sites"},
		"a foreign host name that resolves to this machine": {loopback, kill, func(r *http.Request) { r.Host = "evil.example:8090" }, 403, "only requests to localhost"},
		"an unknown node":                                   {loopback, kill, nil, 409, `there is no node "n9"; use one of n1 n2`},
		"an unknown fault":                                  {loopback, `{"do":"explode","node":"n1"}`, nil, 409, `"explode" is not known; use kill, pause, partition or heal`},
		"a body that is not JSON":                           {loopback, `kill n1`, nil, 400, "the body must be"},
		"a heal without a fault":                            {loopback, `{"do":"heal"}`, nil, 200, "there is no fault to heal"},
	} {
		t.Run(name, func(t *testing.T) {
			code, said := post(t, c.handler, "/live/faults", c.body, c.change)
			if code != c.code || !strings.Contains(said, c.want) {
				t.Errorf("got the status %d and the body %q, want the status %d and a body that contains %q", code, said, c.code, c.want)
			}
		})
	}
	for handler, want := range map[http.Handler]string{loopback: `data-faults="/live/faults"`, open: `data-faults=""`} {
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest("GET", "http://127.0.0.1/live", nil))
		if w.Code != 200 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("got status %d, want 200 and a page that contains %s", w.Code, want)
		}
	}
}

// leaderless is a system with nodes that never answer.
type leaderless struct{ harness.System }

func (leaderless) Inspect(ctx context.Context, _ string) (harness.Status, error) {
	<-ctx.Done()
	return harness.Status{}, ctx.Err()
}

func (noProcesses) Endpoint(context.Context, string) (string, error) { return "", nil }

// stuck is a cluster that can neither kill nor start its nodes.
type stuck struct{ noProcesses }

func (stuck) Abilities() control.Abilities {
	return control.Abilities{Offers: map[control.Ability]control.Offer{control.Kill: {}}}
}

var errStuck = errors.New("permission denied")

func (stuck) Kill(context.Context, string, syscall.Signal) error { return errStuck }
func (stuck) Start(context.Context, string) error                { return errStuck }
func (stuck) Probe(context.Context, string) (harness.Probe, error) {
	return harness.Probe{State: harness.Exited}, nil
}

func TestThePageShowsFaultsThatCannotBeInjectedOrHealed(t *testing.T) {
	cluster := NewLiveCluster(stuck{}, nil)
	server := httptest.NewServer(New(Config{Runs: t.TempDir(), Loopback: true, Live: cluster}))
	defer cluster.Close()
	defer server.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, "GET", server.URL+"/live/events", nil)
	if err != nil {
		t.Fatal(err)
	}
	events, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer events.Body.Close()
	lines := bufio.NewScanner(events.Body)
	for _, c := range []struct{ body, want string }{{`{"do":"kill","node":"n1"}`, "could not inject kill n1: "}, {`{"do":"heal"}`, "could not heal kill n1: "}} {
		if code, said := post(t, server.Config.Handler, "/live/faults", c.body, nil); code != http.StatusConflict || !strings.Contains(said, errStuck.Error()) {
			t.Errorf("the request %s returned %d: %s; want 409 and the error of the cluster", c.body, code, said)
		}
		for _, want := range []string{`data: ["kill n1"]`, c.want} {
			for lines.Scan() && !strings.Contains(lines.Text(), want) {
			}
			if !strings.Contains(lines.Text(), want) {
				t.Fatalf("after the request %s, the event stream does not contain %s: %v", c.body, want, lines.Err())
			}
		}
	}
}

func TestFaultsCanBeHealedWhileTheLabLooksForALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster, began, ended := &LiveCluster{cluster: noProcesses{}, system: leaderless{}}, time.Now(), make(chan error)
		go func() {
			ctx, cancel := context.WithTimeout(t.Context(), injectTimeout)
			defer cancel()
			_, err := cluster.Inject(ctx, "kill", "leader")
			ended <- err
		}()
		synctest.Wait()
		if cluster.mu.TryLock() {
			cluster.mu.Unlock()
		} else {
			t.Error("Heal waits until Inject has found a leader, want no wait")
		}
		if err := <-ended; err == nil || !strings.Contains(err.Error(), "there is no leader") || time.Since(began) > leaderTimeout {
			t.Errorf("after %v, the fault at the leader returned %v; want an error within %v", time.Since(began), err, leaderTimeout)
		}
	})
}
