package report

import (
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/page/document"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

//go:embed picture.html
var pictureHTML string

// pictureKeysMax limits the keys that a picture draws.
const pictureKeysMax = 10

type picture struct {
	Name     string
	Headline string
	Result   judge.Result
	Keys     []Key
	Timeline template.HTML
	Images   []template.URL // of transactions that contradict each other
	CSS      template.CSS
	JS       template.JS
	Policy   string
}

// Draw writes a page with the verdict and a drawing of any history, such as one of Jepsen. The page shows the operations around each
// violation, or the first operations if there is none.
func Draw(w io.Writer, name string, h linearizability.History, result judge.Result) error {
	r := Run{Name: name, History: h}
	r.Linearizable.Keys = result.Keys
	var images []template.URL
	if result.Isolation != nil {
		images = embedded(result.Pictures())
	}

	timed := true
	for i := range h.Operations {
		timed = timed && (h.Operations[i].Origin == nil || !h.Operations[i].Origin.Untimed)
	}
	p := picture{Name: name, Headline: r.outcome(result), Result: result, Images: images,
		CSS: document.Style(), JS: template.JS(pageJS), Policy: policy}
	if timed {
		for i, f := range h.Faults {
			r.Faults = append(r.Faults, fault.Record{Number: i + 1, Text: f.Name,
				From: f.From, InForce: f.From, To: f.To, HealedAt: f.To, Quorum: true,
				Evidence: fault.Evidence{Outcome: fault.Indeterminate, Says: "another tool injected it"}})
		}
		p.Timeline = r.Timeline()
	}

	if p.Keys = r.Keys(); len(p.Keys) == 0 {
		p.Keys = r.firstOperations()
	}
	p.Keys = p.Keys[:min(len(p.Keys), pictureKeysMax)]

	if err := template.Must(template.New("picture").Funcs(r.functions()).Parse(pictureHTML)).Execute(w, p); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	return nil
}

// outcome returns the headline for a history: what a client saw, or what the verdict means.
func (r Run) outcome(result judge.Result) string {
	says := map[linearizability.Verdict]string{
		verdict.Pass: "The history satisfies the model ",
		verdict.Fail: "The history violates the model ",
	}[result.Verdict] + result.Model
	if result.Isolation != nil {
		says = map[linearizability.Verdict]string{
			verdict.Pass: "The transactions satisfy the isolation level ",
			verdict.Fail: "The transactions violate the isolation level ",
		}[result.Verdict] + result.Checks[0].Name
	}
	if headline := anomalyHeadline(result.Cause()); result.Verdict == verdict.Fail && headline != "" {
		return headline
	}
	if result.Verdict != verdict.Pass && result.Verdict != verdict.Fail {
		return "The test is inconclusive, so the verdict is unknown."
	}
	for _, k := range result.Keys {
		if e := k.Explanation; result.Verdict == verdict.Fail && e != nil && (checklist.Headlines[e.Pattern] != "" || r.appendHeadline(*e) != "") {
			return r.headline(*e)
		}
	}
	return says + "."
}

// firstOperations returns drawings of the first operations on the first keys.
func (r Run) firstOperations() []Key {
	var keys []Key
	for _, ops := range linearizability.ByKey(r.History.Operations) {
		ops = slices.DeleteFunc(ops, func(op linearizability.Operation) bool { return op.Process < 0 })
		if len(ops) == 0 || len(keys) == 3 {
			continue
		}
		k := Key{KeyReport: linearizability.KeyReport{Key: ops[0].Key, Counts: linearizability.Count(ops)}}
		for _, op := range ops[:min(len(ops), shownMax)] {
			k.Operations = append(k.Operations, Marked{Operation: op})
		}
		k.Drawing = r.drawKey(k)
		keys = append(keys, k)
	}
	return keys
}
