package linearizability

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftlab/internal/history/memory"
)

// Verdict is PASS, FAIL or UNKNOWN.
type Verdict string

const (
	Pass      Verdict = "PASS"    // the history is linearizable
	Fail      Verdict = "FAIL"    // the history is not linearizable
	Undecided Verdict = "UNKNOWN" // no result; the message says why
)

// Worse returns the worse of two verdicts: FAIL is worse than UNKNOWN, and UNKNOWN is worse than PASS. An invalid
// Verdict counts as UNKNOWN.
func (v Verdict) Worse(other Verdict) Verdict {
	switch {
	case v == Fail || other == Fail:
		return Fail
	case v == Pass && other == Pass:
		return Pass
	default:
		return Undecided
	}
}

// Options limits a check.
type Options struct {
	KeyTimeout  time.Duration // longest time for one key; default 10 s
	Timeout     time.Duration // longest time for the whole check; default 60 s
	MemoryBytes int64         // largest heap of all searches together, including garbage; default 1 GiB
	Parallel    int           // largest number of keys that are checked at the same time; default 4
	Steps       int64         // most steps in the search for one key; by default unlimited
	// PorcupineSteps is the number of steps in which porcupine may search each key on its own, before it is given an order to confirm.
	// By default, it gets only a few for each operation.
	PorcupineSteps int64
	// Initial is the value that each register has before its first write. If Initial is nil, the keys are absent at first.
	Initial *string
}

// Validate returns an error if a limit is negative.
func (o Options) Validate() error {
	if min(int64(o.KeyTimeout), int64(o.Timeout), o.MemoryBytes, int64(o.Parallel), o.Steps, o.PorcupineSteps) < 0 {
		return fmt.Errorf("linearizability: a limit is negative: %+v", o)
	}
	return nil
}

func (o Options) withDefaults() Options {
	o.KeyTimeout = cmp.Or(o.KeyTimeout, 10*time.Second)
	o.Timeout = cmp.Or(o.Timeout, time.Minute)
	o.MemoryBytes = cmp.Or(o.MemoryBytes, 1<<30)
	o.Parallel = cmp.Or(o.Parallel, 4)
	return o
}

// shareBytes is the limit for the live memory of one search. It does not depend on the number of CPUs, so that a history gets the
// same verdict on every machine. All searches together get half of MemoryBytes, because the heap can grow to twice its live size
// before the garbage collector runs.
func (o Options) shareBytes() int64 { return o.MemoryBytes / 2 / int64(o.Parallel) }

// brief returns the limits of a search that the verdict does not depend on.
func (o Options) brief() Options {
	o.MemoryBytes = min(o.MemoryBytes, 2*int64(o.Parallel)*(8<<20))
	return o
}

// Report is the result of Check for a history.
type Report struct {
	Verdict Verdict       `json:"verdict"`
	Message string        `json:"message"` // one line
	Counts  Counts        `json:"counts"`
	Took    time.Duration `json:"took_ns"`
	Keys    []KeyReport   `json:"keys"` // sorted by name
}

// severity lists the patterns, the worst first. A client that reports wrong outcomes can cause PhantomFailure and the
// patterns after it.
var severity = []Pattern{LostWrite, ResurrectedWrite, NeverWritten, FutureRead, DoubleSwap, StaleRead, PhantomFailure, WrongRefusal, Unordered}

// Failing returns the keys that are not linearizable: the Example first, if there is one, and then the worst violations.
func (r Report) Failing() []KeyReport {
	failing := slices.DeleteFunc(slices.Clone(r.Keys), func(k KeyReport) bool { return k.Verdict != Fail })
	rank := func(k KeyReport) int {
		if k.Example {
			return -1
		}
		if k.Explanation == nil {
			return len(severity)
		}
		return slices.Index(severity, k.Explanation.Pattern)
	}
	slices.SortStableFunc(failing, func(a, b KeyReport) int { return cmp.Compare(rank(a), rank(b)) })
	return failing
}

// KeyReport is the result for one key.
type KeyReport struct {
	Key     string  `json:"key"`
	Verdict Verdict `json:"verdict"`
	Message string  `json:"message,omitempty"` // why the key failed or has no result
	Counts  Counts  `json:"counts"`
	// Judged is the number of checked operations: all except failed operations and reads of unknown outcome.
	Judged int `json:"judged"`
	// InFlight is the highest number of operations that were open at the same time. An
	// operation of unknown outcome counts as open until the end of the history.
	InFlight    int           `json:"in_flight"`
	Steps       int64         `json:"steps"` // calls of the model
	Took        time.Duration `json:"took_ns"`
	Explanation *Explanation  `json:"explanation,omitempty"`
	// Lost means that the key also lost an acknowledged write, although Explanation shows another violation, such as an earlier stale read.
	Lost bool `json:"lost,omitempty"`
	// Example means that the judge of a run has chosen this key and its Explanation to show the failure. Check does not set it.
	Example bool `json:"example,omitempty"`
	// Porcupine is the verdict of porcupine. If it is Undecided, porcupine has reached its budget, and the own checker has decided alone.
	Porcupine Verdict `json:"porcupine,omitempty"`
	// Guided means that porcupine's search was too long, so it has checked the key with the order of writes that the own checker proposed.
	Guided bool `json:"guided,omitempty"`
}

// Check decides for each key whether its operations have an order that respects real time and explains every result. If ctx
// ends, the remaining keys are UNKNOWN. So are the keys that would need a long search when another key has failed.
func Check(ctx context.Context, ops []Operation, options Options) Report {
	return checker{newRegister: newRegister}.check(ctx, ops, options)
}

// keyOperationBytes is the memory for an operation while its key is checked without a search.
const keyOperationBytes = 300

// checker checks histories with the model from newRegister. Tests replace this model, or the own checker, with a wrong one.
type checker struct {
	newRegister  func(absent *content) register
	own          func(part, context.Context) opinion // default part.opinion
	spareSteps   int64                               // the share of each key in stepsPerHistory
	keys         int
	turn         *turn
	withoutHints bool // the search knows only the model
}

func (c checker) check(ctx context.Context, ops []Operation, options Options) (report Report) {
	start := time.Now()
	report = Report{Verdict: Undecided, Counts: Count(ops)}
	defer func() { report.Took = time.Since(start) }()
	if err := options.Validate(); err != nil {
		report.Message = err.Error()
		return report
	}
	if err := registerHistory(ops); err != nil {
		report.Message = "not checked, because the history is invalid: " + err.Error()
		return report
	}
	ops, options = absentAsValue(ops, options.withDefaults())
	ctx, cancel := context.WithTimeoutCause(ctx, options.Timeout,
		fmt.Errorf("the check reached its time limit of %v", options.Timeout))
	defer cancel()

	keys := positionsByKey(ops)
	for _, key := range keys {
		err := memory.Room(int64(len(key)) * keyOperationBytes)
		if err != nil {
			report.Message = "not checked: " + err.Error()
			return report
		}
	}

	options.Parallel = min(options.Parallel, max(1, len(keys))) // a single key gets the whole memory
	c.keys = len(keys)
	c.spareSteps = stepsPerHistory / int64(max(1, len(keys)))
	report.Keys = make([]KeyReport, len(keys))
	buffers := sync.Pool{New: func() any { return new([]Operation) }}
	inRounds(ctx, options, "key", len(keys), func(ctx context.Context, i int, t *turn) Verdict {
		buffer := buffers.Get().(*[]Operation)
		defer buffers.Put(buffer)

		c := c
		c.turn = t
		report.Keys[i] = c.checkKey(ctx, gather(buffer, ops, keys[i]), options)
		return report.Keys[i].Verdict
	})
	report.Verdict, report.Message = summarise(report.Keys, ops, options.Initial)
	return report
}

// checkKey decides whether the operations on one key have a correct order. If it finds none, a direct search looks for a few operations
// that contradict each other. The direct search identifies a write by its value, so it needs unique values.
//
// If the search for an order reaches a limit, a violation from the direct search is enough for the verdict FAIL. If porcupine and
// the own checker disagree, the verdict is UNKNOWN.
func (c checker) checkKey(ctx context.Context, ops []Operation, options Options) (k KeyReport) {
	start := time.Now()
	k = KeyReport{Key: ops[0].Key, Verdict: Undecided, Porcupine: Undecided, Counts: Count(ops)}
	defer func() {
		if p := recover(); p != nil {
			k.Verdict, k.Message = Undecided, fmt.Sprintf("the checker panicked: %v", p)
		}
		k.Took = time.Since(start)
	}()

	h := newKeyHistory(k.Key, ops)
	k.Judged, k.InFlight = len(h.search), inFlight(h)
	if options.Initial != nil {
		ops = slices.Concat([]Operation{initial(k.Key, *options.Initial)}, ops)
		h = newKeyHistory(k.Key, ops)
	}
	p := h.part(c.newRegister)
	if c.own == nil {
		c.own = part.opinion
	}

	versions, numbered := h.revisions()
	if c.withoutHints {
		p.hints = nil
	}
	p.turn, versions.turn = c.turn, c.turn
	byVersions := opinion{verdict: Undecided}
	if numbered {
		byVersions = c.own(versions, ctx)
		k.Steps = byVersions.steps
	}
	if byVersions.verdict == Pass { // an order that explains the values and the versions also explains the values
		if k.confirm(ctx, versions, byVersions, c.spareSteps, options) {
			k.Verdict = Pass
		}
		return k
	}

	own := c.own(p, ctx)
	verdict, steps := own.verdict, own.steps
	if verdict != Undecided && !k.confirm(ctx, p, own, c.spareSteps, options) {
		return k
	}

	var found *Explanation
	if verdict != Pass && uniqueValues(ops) == nil {
		index := newValueIndex(ops)
		found = index.contradiction(ctx)
		k.Lost = found != nil && found.Pattern != LostWrite && index.lost(ctx)
	}

	d := decision{stuckAt: dawn}
	if verdict == Undecided {
		limits := options
		if byVersions.verdict == Fail { // the search can only improve the explanation
			limits = options.brief()
		}
		d = c.search(ctx, p, limits)
		verdict, steps = d.verdict, d.steps
		if d.byPorcupine {
			k.Porcupine = verdict
		} else if verdict != Undecided && !k.confirm(ctx, p, d.opinion, c.spareSteps/10, options) { // here, more steps seldom spare the proposal
			return k
		}
	}
	k.Steps += steps

	switch {
	case verdict == Fail && found == nil:
		e := p.explain(ctx, options, d.stuckAt)
		k.Verdict, k.Explanation, k.Message = Fail, &e, e.Sentence
	case verdict == Fail:
		k.Verdict, k.Explanation, k.Message = Fail, found, found.Sentence
	case verdict == Undecided && found != nil:
		k.Verdict, k.Explanation = Fail, found
		k.Message = fmt.Sprintf("%s (the search for an order did not finish: %v)", found.Sentence, d.why)
	case verdict == Undecided && byVersions.verdict != Fail:
		k.Message = fmt.Sprintf("not decided: %v; the key has %d operations, and up to %d were open at the same time",
			d.why, k.Judged, k.InFlight)
	case found != nil:
		k.Explanation = found
		k.Message = disagreement(Pass, Fail) + ": " + found.Sentence
	case !numbered:
		k.Verdict = Pass
	case byVersions.verdict == Undecided:
		d = versions.solve(ctx, options)
		k.Porcupine = Undecided
		if d.verdict == Undecided || k.confirm(ctx, versions, d.opinion, c.spareSteps, options) {
			k.byVersions(versions.finding(ctx, d, options), verdict)
		}
	case k.confirm(ctx, versions, byVersions, c.spareSteps, options):
		k.byVersions(versions.finding(ctx, versions.decide(ctx, versions.ops, options), options), verdict)
	}
	return k
}

// search decides a key for which no order can be constructed.
//
// Porcupine checks the key also if our search has decided it. For thousands of short keys, both together would take half
// as long again as porcupine alone. So there, porcupine begins, and an easy key needs nothing else.
func (c checker) search(ctx context.Context, p part, options Options) decision {
	operations := int64(len(p.ops))
	isOneOfMany := c.keys >= manyKeys && operations <= shortKeyOperations
	if isOneOfMany && options.Steps == 0 {
		quick := options.brief()
		quick.Steps = stepsPerOperation * operations
		verdict, steps, _ := p.askPorcupine(ctx, p.ops, quick)
		if verdict == Pass {
			return decision{verdict: Pass, steps: steps, byPorcupine: true}
		}
	}
	return p.solve(ctx, options)
}

// A history with manyKeys is large enough for the time of its short keys to matter.
const manyKeys, shortKeyOperations = 200, 200

// byVersions enters the finding about the values together with their versions. The verdict `values` is about the values alone.
func (k *KeyReport) byVersions(f Finding, values Verdict) {
	if f.Verdict != Pass && values == Pass {
		f.Reason = "the values are linearizable, but not together with their versions: " + f.Reason
	} else if f.Verdict != Pass {
		f.Reason = "the values are not linearizable together with their versions: " + f.Reason
	}
	if k.Verdict, k.Message = f.Verdict, f.Reason; f.Verdict == Fail {
		k.Explanation = &Explanation{Pattern: Unordered, Sentence: f.Reason, Operations: f.Operations}
	}
}

// initial returns the write of the initial value. It ends before all operations of the history begin.
func initial(key, value string) Operation {
	return Operation{Process: -1, Kind: Put, Key: key, Value: value, Call: -2, Return: -1, Outcome: OK}
}

// summarise returns the worst verdict of all keys. If the history contains no reads or no writes, the verdict cannot be PASS.
func summarise(keys []KeyReport, ops []Operation, initial *string) (Verdict, string) {
	if len(keys) == 0 {
		return Undecided, "the history is empty: there was nothing to check"
	}
	verdict := Pass
	names := map[Verdict][]string{}
	for _, k := range keys {
		verdict = verdict.Worse(k.Verdict)
		names[k.Verdict] = append(names[k.Verdict], k.Key)
	}
	message := fmt.Sprintf("%s on %s: %d linearizable", plural(len(ops), "operation"), plural(len(keys), "key"), len(names[Pass]))
	for _, v := range []struct {
		verdict Verdict
		word    string
	}{{Fail, "not linearizable"}, {Undecided, "not decided"}} {
		if n := names[v.verdict]; len(n) > 0 {
			message += fmt.Sprintf(", %d %s (%s)", len(n), v.word, list(n, 5))
		}
	}
	switch {
	case verdict == Undecided:
		i := slices.IndexFunc(keys, func(k KeyReport) bool { return k.Verdict == Undecided })
		return verdict, fmt.Sprintf("%s; %s: %s", message, keys[i].Key, keys[i].Message)
	case verdict == Pass && !slices.ContainsFunc(ops, reads):
		return Undecided, message + "; but no operation read a value, so the check could not find a violation"
	case verdict == Pass && !slices.ContainsFunc(ops, func(op Operation) bool { return showsWrite(&op, initial) }):
		return Undecided, message + "; but no write succeeded, so the check could not find a violation"
	}
	return verdict, message
}

// showsWrite reports whether the operation shows that a write took effect.
func showsWrite(op *Operation, initial *string) bool {
	return changed(op) && op.Process >= 0 || op.Got != nil && (initial == nil || *op.Got != *initial)
}

// reads returns true if the result of the operation shows the content of the key.
func reads(op Operation) bool {
	return op.Outcome == OK && (op.Kind == Get || op.Kind == CAS)
}

func list(names []string, most int) string {
	if len(names) <= most {
		return strings.Join(names, " ")
	}
	return strings.Join(names[:most], " ") + fmt.Sprintf(" and %d more", len(names)-most)
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Finding is the verdict of one checker.
type Finding struct {
	Verdict Verdict `json:"verdict"`
	// Examined says how much the checker has checked, such as "2,068 operations on 10 keys".
	Examined string `json:"examined,omitempty"`
	// CheckedBy says who has decided, such as "10 of 10 keys checked by porcupine". If it is set, Examined ends with it.
	CheckedBy string `json:"checked_by,omitempty"`
	// ByPorcupine is the number of keys or objects for which porcupine reached a verdict.
	ByPorcupine int `json:"-"`
	// ByOwnSearch is the number of keys or objects that only raftlab's search could decide. Porcupine has at most confirmed its order.
	ByOwnSearch int `json:"-"`
	// If the verdict is not Pass, Reason says why in one sentence, and names the operations that prove it.
	Reason string `json:"reason,omitempty"`
	// Operations are the ids of the operations that prove it; the first one shows the violation.
	Operations []int64 `json:"operations,omitempty"`
	// Scarce means that the verdict is Undecided only because the history is too short for this checker, as if no lease has ended in it.
	Scarce bool `json:"-"`
	// Report contains the details for each key if the Finding comes from Check.
	Report *Report `json:"-"`
	// Evidence contains the details if the Finding comes from a checker of package judge; judge.Result.Found reads them.
	Evidence any `json:"-"`
}

// Finding converts the report to a Finding. If keys failed, its Reason describes the key with the most serious violation.
func (r Report) Finding() Finding {
	f := Finding{Verdict: r.Verdict, Examined: fmt.Sprintf("%s on %s", plural(r.Counts.Operations, "operation"), plural(len(r.Keys), "key")), Report: &r}
	if len(r.Keys) > 0 {
		f.noteCheckers(r.Keys, "key")
	}
	if r.Verdict != Pass {
		f.Reason = r.Message
	}
	if failing := r.Failing(); len(failing) > 0 {
		f.Reason = fmt.Sprintf("%s: %s", failing[0].Key, failing[0].Message)
		if e := failing[0].Explanation; e != nil {
			f.Operations = e.Operations
		}
		if more := len(failing) - 1; more > 0 {
			f.Reason += fmt.Sprintf(" (and %s)", plural(more, "more key"))
		}
	}
	return f
}
