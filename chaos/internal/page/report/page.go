package report

import (
	"bytes"
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/page/document"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/flat"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

const FileName = "report.html"

const suiteName = "junit.xml"

var (
	//go:embed page.html
	pageHTML string
	//go:embed page.js
	pageJS string
)

// policy is the Content-Security-Policy of the page. The policy allows only the page's own style and script, and no network.
var policy = fmt.Sprintf("default-src 'none'; style-src 'sha256-%s'; script-src 'sha256-%s'; "+
	"img-src data:; base-uri 'none'; form-action 'none'", document.Digest(string(document.Style())), document.Digest(pageJS))

// firstMax limits the operations in the HTML table. The script of the page adds the others from the JSON data in the page.
const firstMax = 200

type page struct {
	Run
	Story          Story
	Where          string
	Figures        []Figure
	Parts          []Part
	Keys           []Key
	DrawsSubject   bool // the first key is at the top
	PassedDrawing  string
	Contradictions []Contradiction
	Timeline       template.HTML
	Available      []Availability
	Logs           []logEnd
	App            *servicePart // nil for a cluster
	Details        []Fact
	First          []linearizability.Operation
	Total          int
	Data           template.JS
	CSS            template.CSS
	JS             template.JS
	Policy         string

	Told, MoreFacts template.HTML // the parts of the Story that are open, and folded
}

// Part is a section of the page with its entry in the navigation.
type Part struct{ ID, Name string }

// Write creates report.html and junit.xml from the other files in the run directory. It replaces existing reports atomically.
func Write(dir string) error { return WriteOpened(openLinked(dir)) }

// WriteOpened is Write for a run whose files the judge has loaded.
func WriteOpened(run *record.Run) error {
	r, err := ReadOpened(run)
	if err != nil {
		return err
	}
	var page bytes.Buffer
	if err := r.HTML(&page); err != nil {
		return err
	}
	var suite bytes.Buffer
	if err := r.JUnit(&suite); err != nil {
		return err
	}
	return errors.Join(harness.ReplaceFile(run.Dir, FileName, page.Bytes()), harness.ReplaceFile(run.Dir, suiteName, suite.Bytes()))
}

// foldedFacts divides the facts of a story. Below a drawing, only those about its operations and the verdict stay open.
func foldedFacts(all []Fact, hasDrawing bool) (open, folded []Fact) {
	for _, f := range all {
		isAside := slices.Contains([]string{lostLabel, "first violation", checklist.LogOrder, "more", "skipped"}, f.Label)
		if hasDrawing && isAside {
			folded = append(folded, f)
		} else {
			open = append(open, f)
		}
	}
	return open, folded
}

// tell writes the story below the headline.
func (p *page) tell() (err error) {
	open, folded := foldedFacts(p.Story.Facts, len(p.Keys) > 0 && p.DrawsSubject)
	p.MoreFacts, err = document.Fragment(factBlocks(folded)...)
	if err != nil {
		return err
	}

	d := p.Story.Diagnosis
	told := append(factBlocks(open), Events(d))
	told = append(told, Causes(d)...)
	p.Told, err = document.Fragment(append(told, Logs(d))...)
	return err
}

func (r Run) HTML(w io.Writer) error {
	ops := r.History.Operations
	story := r.Story()
	r.violated = story.Diagnosis.At
	p := page{
		Run: r, Logs: r.logs, Story: story, Where: r.cluster(), DrawsSubject: r.drawsSubject(),
		Figures: r.figures(), Keys: r.Keys(), Contradictions: r.Contradictions(), PassedDrawing: r.passedDrawing(),
		Timeline: r.Timeline(), Available: r.Availability(), Details: r.details(),
		First: ops[:min(len(ops), firstMax)], Total: len(ops),
		CSS: document.Style(), JS: template.JS(pageJS), Policy: policy,
	}
	if err := errors.Join(p.tell(), p.forApplication()); err != nil {
		return fmt.Errorf("report: %w", err)
	}

	if len(p.First) > 0 || len(r.Samples) > 0 {
		data, err := json.Marshal(r.data()) // Marshal escapes <, so the data cannot end the script element
		if err != nil {
			return fmt.Errorf("report: %w", err)
		}
		p.Data = template.JS(data)
	}

	for _, part := range []struct {
		Part
		present bool
	}{
		{Part{"keys", "Client history"}, len(p.Keys) > 0}, {Part{"contradictions", "Transactions"}, len(p.Contradictions) > 0},
		{Part{"services", "Services"}, p.App != nil}, {Part{"chart", "Timeline"}, p.Timeline != ""},
		{Part{"checks", "Checks"}, len(p.Checks) > 0}, {Part{"faults", "Faults"}, len(p.Faults) > 0},
		{Part{"availability", "Availability"}, len(p.Available) > 0}, {Part{"options", "Options"}, true},
		{Part{"operations", "Operations"}, len(p.First) > 0}, {Part{"logs", "Logs"}, len(p.Logs) > 0}, {Part{"files", "Files"}, true},
	} {
		if part.present {
			p.Parts = append(p.Parts, part.Part)
		}
	}

	if err := template.Must(template.New("report").Funcs(r.functions()).Parse(pageHTML)).Execute(w, p); err != nil {
		return fmt.Errorf("report: %w", err)
	}
	return nil
}

// cluster returns a text such as "5 nodes of raftd, backend process".
func (r Run) cluster() string {
	nodes := len(r.Nodes)
	if nodes == 0 {
		nodes = len(r.nodes())
	}
	text := strings.TrimSpace(r.System)
	if nodes > 0 {
		text = humanize.Count(nodes, "node") + " of " + text
	}
	if r.Backend != "" {
		text += ", backend " + r.Backend
	}
	return text
}

// details returns the options and the versions of the run.
func (r Run) details() []Fact {
	facts := []Fact{{Label: "scenario", Text: r.Scenario}, {Label: "seed", Text: fmt.Sprint(r.Seed)}}
	add := func(prefix string, values map[string]string) {
		for _, name := range slices.SortedFunc(maps.Keys(values), byNumber) {
			facts = append(facts, Fact{Label: prefix + name, Text: values[name]})
		}
	}

	add("", r.Origin)
	add("", optionTexts(r.Options))
	add("tested ", r.Tested)
	add("", r.Versions)
	add("node ", groupByValue(r.Claims))
	return facts
}

// limitFlags contains the flags that set the fields of chaos.Bounds.
var limitFlags = map[string]string{
	"leader_ns": "leader within", "client_ns": "served within", "converge_ns": "converge within", "terms": "terms max",
}

// optionTexts formats the options in run.json. The options "bounds" and "pace" are groups of further options.
func optionTexts(options map[string]any) map[string]string {
	texts := map[string]string{}
	for name, value := range options {
		if group, ok := value.(map[string]any); ok {
			maps.Copy(texts, optionTexts(group))
			continue
		}
		label, isDuration := strings.CutSuffix(name, "_ns")
		if ns, ok := value.(float64); ok && isDuration {
			value = time.Duration(ns)
		}
		if text := fmt.Sprint(value); text != "" {
			texts[cmp.Or(limitFlags[name], strings.NewReplacer("_", " ", "-", " ").Replace(label))] = text
		}
	}
	return texts
}

// groupByValue joins names that have the same value: {"n1": "v1", "n2": "v1"} becomes {"n1 n2": "v1"}.
func groupByValue(values map[string]string) map[string]string {
	names := map[string][]string{}
	for _, name := range slices.SortedFunc(maps.Keys(values), byNumber) {
		names[values[name]] = append(names[values[name]], name)
	}
	joined := map[string]string{}
	for value, of := range names {
		joined[strings.Join(of, " ")] = value
	}
	return joined
}

func (r Run) functions() template.FuncMap {
	dash := func(ok bool, text string) string {
		if !ok {
			return "–"
		}
		return text
	}

	return template.FuncMap{
		"short": Short, "clock": clock, "count": humanize.Count, "sentenced": sentenced, "request": request, "reply": reply,
		"lower": document.Lower, "mark": document.Mark, "millis": millis, "node": r.node, "words": strings.Fields, "join": strings.Join,
		"date":     func(t time.Time) string { return dash(!t.IsZero(), t.UTC().Format("2 January 2006, 15:04 UTC")) },
		"number":   func(n uint64) string { return dash(n != 0, fmt.Sprint(n)) },
		"took":     func(op linearizability.Operation) string { return dash(op.Return > 0, Short(op.Return-op.Call)) },
		"some":     Measured,
		"name":     flat.Name,
		"targets":  flat.Targets,
		"healed":   flat.End,
		"injected": func(f fault.Record) []fault.Record { return record.TimelineOf(f).Listed },
		"outage":   Availability.outage,
		"rate":     func(s Service) string { return dash(s.To > s.From, fmt.Sprintf("%.0f", s.PerSecond())) },
		"bytes": func(n int64) string {
			switch {
			case n >= 1<<20:
				return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
			case n >= 1<<10:
				return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
			}
			return fmt.Sprintf("%d bytes", n)
		},
	}
}

// data contains the operations for the filter of the page, and the states of the nodes for the time under the mouse pointer. To
// keep 20,000 operations below 1 MB, each field is an array with one element for each operation. Repeated strings are stored
// once, in Words.
type data struct {
	Words      []string           `json:"words"`
	Call       []int64            `json:"call"` // microseconds since the previous call
	Took       []int64            `json:"took"` // microseconds, or -1 if the operation never returned
	Kind       []int              `json:"kind"`
	Key        []int              `json:"key"`
	Node       []int              `json:"node"`
	Served     []int              `json:"served"` // index of the node that executed a forwarded operation; otherwise 0
	Outcome    []int              `json:"outcome"`
	Phase      []int              `json:"phase"`
	Error      []int              `json:"error"`
	Client     []int              `json:"client"`
	ID         []int64            `json:"id"` // difference from the id of the previous operation
	Index      []int64            `json:"index"`
	Term       []uint64           `json:"term"`
	Value      []string           `json:"value"`
	Expect     []any              `json:"expect"` // expected value of a compare-and-set, shortened by the method reference
	Output     []any              `json:"output"` // reply to the client, shortened by the method reference
	Operations int                `json:"operations"`
	Samples    map[string]samples `json:"samples"`
}

type samples struct {
	At      []int64  `json:"at"`   // milliseconds
	Role    []int    `json:"role"` // index into Words
	Term    []uint64 `json:"term"`
	Commit  []uint64 `json:"commit"`
	Applied []uint64 `json:"applied"`
}

const (
	operationsMax = 20_000 // largest number of operations in the page; history.jsonl contains all operations
	samplesMax    = 600    // approximate largest number of samples for each node
)

type packer struct {
	data
	known map[string]int // index of each string in Words
	wrote map[string]int // index of the operation that wrote each value
}

func (p *packer) word(w string) int {
	n, ok := p.known[w]
	if !ok {
		n = len(p.Words)
		p.known[w] = n
		p.Words = append(p.Words, w)
	}
	return n
}

func (r Run) data() data {
	p := &packer{known: map[string]int{}, wrote: map[string]int{}}
	p.word("") // index 0 means the empty string
	ops := r.History.Operations
	p.Operations = len(ops)
	ops = ops[:min(len(ops), operationsMax)]
	for i, op := range ops {
		if op.Value != "" {
			p.wrote[op.Value] = i
		}
	}
	var last linearizability.Operation
	for _, op := range ops {
		p.operation(r, op, last)
		last = op
	}
	p.Samples = map[string]samples{}
	for _, node := range r.nodes() {
		p.Samples[node] = p.samples(r.Samples[node])
	}
	return p.data
}

func (p *packer) operation(r Run, op, last linearizability.Operation) {
	took := int64(-1)
	if op.Return > 0 {
		took = (op.Return - op.Call).Microseconds()
	}
	served := 0
	if by := r.node(op.ServedBy); by != op.Node {
		served = p.word(by)
	}

	p.Call = append(p.Call, op.Call.Microseconds()-last.Call.Microseconds())
	p.Took = append(p.Took, took)
	p.Kind = append(p.Kind, p.word(string(op.Kind)))
	p.Key = append(p.Key, p.word(op.Key))
	p.Node = append(p.Node, p.word(op.Node))
	p.Served = append(p.Served, served)
	p.Outcome = append(p.Outcome, p.word(string(op.Outcome)))
	p.Phase = append(p.Phase, p.word(op.Phase))
	p.Error = append(p.Error, p.word(op.Error))
	p.Client = append(p.Client, op.Client)
	p.ID = append(p.ID, op.ID-last.ID)
	p.Index = append(p.Index, int64(op.Index))
	p.Term = append(p.Term, op.Term)
	p.Value = append(p.Value, op.Value)
	p.Expect = append(p.Expect, p.reference(op.Expect))
	p.Output = append(p.Output, p.reference(reply(op)))
}

// reference shortens a value to the number of the operation that wrote it, counted from 1. If no operation wrote the value,
// reference returns the value itself.
func (p *packer) reference(value string) any {
	if at, ok := p.wrote[value]; ok {
		return at + 1
	}
	return value
}

// samples returns every sample in which the role or the term has changed, and about samplesMax other samples.
func (p *packer) samples(all []monitoring.Sample) samples {
	var s samples
	if len(all) == 0 {
		return s
	}

	every := (all[len(all)-1].At - all[0].At) / samplesMax
	var last monitoring.Sample
	for i, sample := range all {
		same := i > 0 && (sample.Status == nil) == (last.Status == nil)
		if same && sample.Status != nil {
			same = sample.Status.Role == last.Status.Role && sample.Status.Term == last.Status.Term
		}
		if same && sample.At-last.At < every && i < len(all)-1 {
			continue
		}

		last = sample
		role, status := 0, harness.Status{}
		if sample.Status != nil {
			status = *sample.Status
			role = p.word(status.Role)
		}
		s.At = append(s.At, sample.At.Milliseconds())
		s.Role = append(s.Role, role)
		s.Term = append(s.Term, status.Term)
		s.Commit = append(s.Commit, status.Commit)
		s.Applied = append(s.Applied, status.Applied)
	}
	return s
}
