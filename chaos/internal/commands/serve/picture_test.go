package serve

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"raftlab/chaos/internal/labtest/browser"
	"raftlab/internal/live"
)

// scripted is a simulated cluster. The test sets the state that the page shows.
type scripted struct {
	mu       sync.Mutex
	members  []*scriptedMember
	requests []string // all requests for keys
}

type scriptedMember struct {
	name    string
	silent  bool
	view    map[string]any
	links   map[string]map[string]any // the key is the node at the other end of the link
	learner bool
}

// three returns a cluster of three nodes in which n1 leads in term 4. Entries 1 to 6 have term 3, and entries 7 to
// 10 have term 4.
func three() *scripted {
	c := &scripted{}
	for _, name := range []string{"n1", "n2", "n3"} {
		c.add(name)
	}
	c.members[0].view["role"] = "leader"
	return c
}

func (c *scripted) add(name string) *scriptedMember {
	m := &scriptedMember{name: name, links: map[string]map[string]any{}, view: map[string]any{
		"role": "follower", "term": 4, "leader": "n1:8000", "leader_contact_ms": 10, "first": 1, "last": 10, "commit": 10, "applied": 10, "snapshot": 0, "ready": true, "voters": []string{"n1:8000", "n2:8000", "n3:8000"},
		"tail": map[string]any{"first": 1, "terms": []int{3, 3, 3, 3, 3, 3, 4, 4, 4, 4}},
	}}
	for _, other := range c.members {
		m.links[other.name], other.links[name] = up(), up()
	}
	c.members = append(c.members, m)
	return m
}

func up() map[string]any {
	return map[string]any{"connected": true, "receiving": true, "dropped": 0, "connects": 1}
}

func (c *scripted) change(do func(*scripted)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do(c)
}

func (c *scripted) frame() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	var members, peers []map[string]any
	for _, m := range c.members {
		peers = append(peers, map[string]any{"address": m.name + ":8000", "match": m.view["last"], "next": 11, "state": "replicate", "active": true, "learner": m.learner})
	}
	for _, m := range c.members {
		var links []map[string]any
		for other, l := range m.links {
			links = append(links, map[string]any{"address": other + ":8000", "connected": l["connected"], "receiving": l["receiving"], "dropped": l["dropped"], "connects": l["connects"]})
		}
		m.view["links"], m.view["peers"], m.view["learner"] = links, peers, m.learner
		silent := 0
		if m.silent {
			silent = 1500
		}
		members = append(members, map[string]any{"address": m.name + ":8000", "name": m.name, "at": "", "silent_ms": silent, "view": m.view})
	}
	data, err := json.Marshal(map[string]any{"time": time.Now(), "members": members})
	if err != nil {
		panic(err)
	}
	return data
}

func (c *scripted) show(t *testing.T, width int64, scheme string) *browser.Tab {
	t.Helper()
	tab := browser.Open(t, width, scheme)
	routes := http.NewServeMux()
	routes.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		page, err := live.Page(live.Options{Title: "scripted", Events: "/events", Keys: "/v1/kv/", Curl: "curl -fsS", URL: "http://" + r.Host, Faults: "/faults"})
		if err != nil {
			t.Error(err)
		}
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Content-Security-Policy", live.Policy)
		w.Write(page)
	})
	routes.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for every := time.NewTicker(50 * time.Millisecond); ; {
			fmt.Fprintf(w, "event: view\ndata: %s\n\n", c.frame())
			w.(http.Flusher).Flush()
			select {
			case <-every.C:
			case <-r.Context().Done():
				return
			}
		}
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(r.URL.Path, "/v1/kv/") {
			routes.ServeHTTP(w, r)
			return
		}
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Error(err)
		}
		c.change(func(c *scripted) {
			c.requests = append(c.requests, fmt.Sprintf("%s %s %s", r.Method, r.URL.Path, body))
		})
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	tab.Do(chromedp.Navigate(server.URL))
	tab.Await("the page names the leader n1", `document.getElementById("state").textContent === "n1 is the leader in term 4"`)
	return tab
}

// link returns a JavaScript expression for the class of the arrow from one node to another.
func link(from, to string) string {
	return fmt.Sprintf(`[...document.querySelectorAll("#links path")].find((p) => p.textContent.startsWith("%s → %s:")).getAttribute("class")`, from, to)
}

func member(name string) string {
	return fmt.Sprintf(`[...document.querySelectorAll("#members g")].find((g) => g.querySelector(".name").textContent === "%s")`, name)
}

func TestEachDirectionOfALinkIsDrawn(t *testing.T) {
	c := three()
	tab := c.show(t, 1280, "light")
	tab.Await("links of the leader are up, and links between followers are quiet", link("n1", "n2")+` === "up" && `+link("n2", "n1")+` === "up" && `+link("n2", "n3")+` === "quiet"`)
	c.change(func(c *scripted) { c.members[0].links["n2"]["connected"] = false })
	tab.Await("the link from n1 to n2 is cut, and the link from n2 to n1 is up", link("n1", "n2")+` === "cut" && `+link("n2", "n1")+` === "up"`)
	tab.Picture("live-one-way")
	c.change(func(c *scripted) { c.members[0].links["n2"]["connected"] = true })
	tab.Await("the link from n1 to n2 is up again", link("n1", "n2")+` === "up"`)
	dropped := 0
	c.change(func(c *scripted) { dropped = 7; c.members[0].links["n3"]["dropped"] = dropped })
	tab.Await("the link from n1 to n3 loses packets, and all others are up", link("n1", "n3")+` === "lossy" && `+link("n3", "n1")+` === "up" && `+link("n1", "n2")+` === "up"`)
	c.change(func(c *scripted) { c.members[2].silent = true })
	tab.Await("both links of the silent node n3 are down", link("n1", "n3")+` !== "up" && `+link("n3", "n1")+` !== "up" && `+member("n3")+`.getAttribute("class").includes("silent") && `+member("n3")+`.textContent.includes("for 1.5 s")`)
	for _, said := range tab.Errors() {
		t.Errorf("the page reported an error: %s", said)
	}
}

func TestTheLivePageShowsAddedAndRemovedNodes(t *testing.T) {
	c := three()
	tab := c.show(t, 1280, "dark")
	c.change(func(c *scripted) { c.add("n4").learner = true })
	tab.Await("n4 is shown as a learner", member("n4")+`.getAttribute("class").includes("learner") && `+member("n4")+`.textContent.includes("learner")`)
	if got := tab.Text(`getComputedStyle(` + member("n4") + `.querySelector(".body")).strokeDasharray`); got == "none" {
		t.Error("the learner n4 has a solid border like a voter, want a dashed border")
	}
	tab.Picture("live-learner")
	c.change(func(c *scripted) { c.members[3].learner = false })
	tab.Await("n4 is shown as a voter", `!`+member("n4")+`.getAttribute("class").includes("learner")`)
	c.change(func(c *scripted) { c.members = append(c.members[:1:1], c.members[2:]...) })
	tab.Await("n2 is shown as removed", member("n2")+`.getAttribute("class").includes("removed") && `+member("n2")+`.textContent.includes("removed")`)
	tab.Await("the table of logs has no row for n2", `[...document.querySelectorAll("#logs tbody tr")].filter((tr) => !tr.hidden).map((tr) => tr.cells[0].textContent).join() === "n1,n3,n4"`)
	for _, said := range tab.Errors() {
		t.Errorf("the page reported an error: %s", said)
	}
}

func TestTheLivePageShowsCommittedAndAppliedEntries(t *testing.T) {
	c := three()
	c.members[1].view["last"], c.members[1].view["commit"], c.members[1].view["applied"], c.members[1].view["snapshot"] = 9, 8, 7, 2
	c.members[1].view["tail"] = map[string]any{"first": 3, "terms": []int{3, 3, 3, 3, 4, 4, 4}}
	tab := c.show(t, 1280, "light")
	strip := func(row int) string {
		return tab.Text(fmt.Sprintf(`[...document.querySelectorAll("#logs tbody tr")][%d].querySelectorAll(".strip i").values().toArray().slice(-10).map((i) => i.className).join("|")`, row))
	}
	if got, want := strip(0), strings.Repeat("t3 applied|", 6)+"t4 applied|t4 applied|t4 applied|t4 applied"; got != want {
		t.Errorf("the page shows the entries of n1 as %s, want %s", got, want)
	}
	if got, want := strip(1), "snapshot|snapshot|t3 applied|t3 applied|t3 applied|t3 applied|t4 applied|t4 committed|t4 appended|none"; got != want {
		t.Errorf("the page shows the entries of n2 as %s, want %s", got, want)
	}
	if got := tab.Text(`[...document.querySelectorAll("#logs tbody tr")[1].cells].slice(4, 8).map((c) => c.textContent).join(" ")`); got != "9 8 7 2" {
		t.Errorf("the page shows the last, committed, applied and snapshot index %s, want 9 8 7 2", got)
	}
	tab.Picture("live-strip")
	for _, said := range tab.Errors() {
		t.Errorf("the page reported an error: %s", said)
	}
}

func TestTheFormAndItsCurlCommandSendTheSameRequest(t *testing.T) {
	c := three()
	tab := c.show(t, 1280, "light")
	for _, typed := range [][2]string{{"greeting", "@/etc/hostname"}, {"it's 100% {a,b}/[1-2]?x#y", "=ls $HOME `id` \\ it's"}, {"ü//../&+", ""}, {"..", "up"}, {".", "-d"}} {
		key, value := typed[0], typed[1]
		c.change(func(c *scripted) { c.requests = nil })
		tab.Do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf(`document.getElementById("key").value = %q; document.getElementById("value").value = %q; document.getElementById("key").dispatchEvent(new Event("input"))`, key, value)))
		command := shown(tab, "curl")
		if said, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", command, err, said)
		}
		want := []string{fmt.Sprintf("PUT /v1/kv/%s %s", key, value)}
		tab.Do(chromedp.Evaluate[chromedp.Void](`document.getElementById("answer").textContent = ""`), chromedp.Click(chromedp.CSS("#try button")))
		if strings.Trim(key, ".") == "" {
			tab.Await("the page says that a browser cannot send the key "+key, `document.getElementById("answer").textContent.includes("cannot send this key")`)
		} else {
			tab.Await("the form shows the reply", `document.getElementById("answer").textContent.startsWith("200 OK")`)
			want = append(want, want[0])
		}
		c.change(func(c *scripted) {
			if !slices.Equal(c.requests, want) {
				t.Errorf("the command %s and the form sent the requests %q, want %q", command, c.requests, want)
			}
		})
	}
}

func TestAHeldKeyActsOnlyOnce(t *testing.T) {
	tab := three().show(t, 1280, "light")
	tab.Do(chromedp.Evaluate[chromedp.Void](`window.asked = []; window.fetch = async (_, init) => { asked.push(init.body); return new Response("") }`))
	hold := func(key, text string, code int64) {
		for i := range 4 {
			repeated := i > 0
			tab.Do(browser.Command(input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyDown, Key: key, Text: text, WindowsVirtualKeyCode: code, AutoRepeat: &repeated}))
		}
		tab.Do(browser.Command(input.DispatchKeyEvent, input.DispatchKeyEventParams{Type: input.DispatchKeyEventTypeKeyUp, Key: key, WindowsVirtualKeyCode: code}))
	}
	hold(" ", " ", 32)
	if got := shown(tab, "freeze"); got != "resume" {
		t.Errorf("after the user has held the space key, the button shows %q, want \"resume\"", got)
	}
	hold("k", "k", 75)
	tab.Do(chromedp.Evaluate[chromedp.Void](`document.querySelector("#lab [data-do=pause]").focus()`))
	hold("Enter", "\r", 13)
	if got, want := tab.Text(`asked.join(" ")`), `{"do":"kill","node":"leader"} {"do":"pause","node":"n1"}`; got != want {
		t.Errorf("the user held K, and then Enter on the button for a pause; the page requested the faults %s, want %s", got, want)
	}
}

func TestTheLivePageFitsAPhoneScreen(t *testing.T) {
	tab := three().show(t, 400, "light")
	if got := tab.Text("document.documentElement.scrollWidth"); got != "400" {
		t.Errorf("the page is %s pixels wide, on a screen of 400 pixels", got)
	}
	if size := tab.Text(`(() => { const t = document.querySelector("#members text.in:not(.name)"); return parseFloat(getComputedStyle(t).fontSize) * t.getScreenCTM().a; })()`); len(size) < 2 || size[0] < '1' || size[1] == '.' {
		t.Errorf("the text in the drawing of the cluster is only %s pixels high, want at least 10", size)
	}
	tab.Picture("live-narrow")
}

func TestRunsCanBeFoundAndComparedInABrowser(t *testing.T) {
	runs := t.TempDir()
	whole(t, runs, "20260101-000001-default-7", `{"verdict":"PASS","scenario":"default","seed":7,"reason":"20 keys linearizable","options":{"nodes":5}}`)
	made(t, runs, "20260101-000002-default-8", `{"verdict":"FAIL","scenario":"default","seed":8,"reason":"linearizable: k7: get returned an old value","options":{"nodes":3}}`)
	made(t, runs, "20260101-000003-pause-leader-9", `{"verdict":"UNKNOWN","scenario":"pause-leader","seed":9,"reason":"every fault proven: #1 was skipped","options":{"nodes":3}}`)
	server := httptest.NewServer(New(Config{Runs: runs, Loopback: true}))
	t.Cleanup(server.Close)
	tab := browser.Open(t, 1280, "light")
	rows := `[...document.querySelectorAll("table.runs tbody tr")].map((tr) => tr.cells[1].textContent + " " + tr.cells[5].textContent.replace("seed ", "")).join("|")`
	tab.Do(chromedp.Navigate(server.URL))
	if got := tab.Text(rows); got != "? UNKNOWN 9|✕ FAIL 8|✓ PASS 7" {
		t.Errorf("the unfiltered list shows %s, want all three runs with the latest first", got)
	}
	tab.Picture("serve-list")
	tab.Do(chromedp.Evaluate[chromedp.Void](`[...document.querySelectorAll(".chips a")].find((a) => a.textContent.includes("FAIL")).click()`))
	tab.Await("the list shows only the failed run", rows+` === "✕ FAIL 8"`)
	tab.Do(chromedp.SendKeys(chromedp.CSS("[name=q]"), "default\r"))
	// The search does not change the list, so wait until the browser has loaded the new page: leaving a page earlier causes an
	// error.
	tab.Await("the list shows only failed runs that match the search text", `location.search.includes("q=default") && document.readyState === "complete" && `+rows+` === "✕ FAIL 8"`)
	tab.Do(chromedp.Navigate(server.URL), chromedp.Click(chromedp.CSS(`[value="20260101-000001-default-7"]`)), chromedp.Click(chromedp.CSS(`[value="20260101-000002-default-8"]`)),
		chromedp.Evaluate[chromedp.Void](`[...document.querySelectorAll("button")].find((b) => b.textContent.startsWith("Compare")).click()`))
	tab.Await("the comparison marks the options that differ", `[...document.querySelectorAll("tr.differs th")].some((th) => th.textContent.startsWith("nodes")) && ![...document.querySelectorAll("tr.differs th")].some((th) => th.textContent.startsWith("scenario"))`)
	tab.Picture("serve-compare")
	tab.Do(chromedp.Evaluate[chromedp.Void](`document.querySelector('a[href$="default-8/report.html"]').click()`))
	tab.Await("the report of the failed run is open", `document.querySelector(".badge").textContent === "✕ FAIL"`)
	tab.Do(chromedp.EmulateViewport(400, 900), chromedp.Navigate(server.URL))
	if got := tab.Text(`[...document.querySelectorAll(".runs .reason, .runs .verdict")].every((e) => e.getBoundingClientRect().right <= 400 && e.getBoundingClientRect().width > 0)`); got != "true" {
		t.Error("on a narrow screen the reasons or verdicts are not visible")
	}
	for _, said := range tab.Errors() {
		t.Errorf("the page reported an error: %s", said)
	}
}
