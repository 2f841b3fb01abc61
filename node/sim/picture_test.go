package sim

import (
	"strings"
	"testing"
	"time"
)

func TestDiagramOfARunShowsPausesAndTheFailedNode(t *testing.T) {
	p := &Picture{}
	p.state(drawnState{at: 0, id: 1, up: true})
	p.state(drawnState{at: 0, slot: 1, id: 2, up: true})
	p.state(drawnState{at: time.Second, slot: 1, id: 2, up: true, paused: true})
	p.fault(1, time.Second, Fault{Kind: Pause, For: time.Second})
	p.state(drawnState{at: 2 * time.Second, slot: 1, id: 2, up: true})
	p.state(drawnState{at: 2 * time.Second, id: 1})
	p.state(drawnState{at: 3 * time.Second, id: 7, up: true})
	page := p.HTML(Result{Virtual: 4 * time.Second, Failure: &Failure{Check: "stale", Message: "n2 may answer <call 3>", At: 4 * time.Second}})
	for _, want := range []string{"n2 is paused, 1s to 2s", "n1, then n7", "pause leader", `href="#failure"`, `id="failure"`, "FAIL stale: n2 may answer &lt;call 3&gt;", `<circle cx="345.0"`} {
		if !strings.Contains(page, want) {
			t.Errorf("the HTML page of the picture does not contain %q:\n%s", want, page)
		}
	}
	if n := strings.Count(page, `class="paused"`); n != 1 {
		t.Errorf("the HTML page of the picture shows %d pauses, want 1", n)
	}
}

func TestDiagramOfARunIsOneHTMLPageWithoutOtherFiles(t *testing.T) {
	p, err := ParsePlan(smallPlan)
	if err != nil {
		t.Fatal(err)
	}
	picture := &Picture{}
	r, err := Run(1, Options{Plan: &p, Picture: picture, Story: 5})
	if err != nil {
		t.Fatal(err)
	}
	page := picture.HTML(r)
	for _, want := range []string{"<svg", "leads term", "n3", "class=\"msg append\"", "class=\"commit\"", "<h2>Plan</h2>", "fault 500ms crash leader"} {
		if !strings.Contains(page, want) {
			t.Errorf("the HTML page of the picture does not contain %q", want)
		}
	}
	for _, no := range []string{"<script", "http://", "https://", "src="} {
		if strings.Contains(strings.ReplaceAll(page, "http://www.w3.org/2000/svg", ""), no) {
			t.Errorf("the HTML page of the picture may not load other files, but contains %q", no)
		}
	}
}
