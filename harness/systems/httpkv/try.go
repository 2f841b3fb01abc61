package httpkv

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/harness/attempt"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// ErrNotServed is an error of Try: a node has refused a request or not answered, but a cluster that still elects its leader may serve later.
var ErrNotServed = errors.New("the request was not served")

// Try sends each request that does not change the members to a cluster without faults, and compares the meaning of each reply with the
// effect that a read shows. If that settles lines which the description lacks or which no longer hold, the error is an *Incomplete. If the
// nodes serve on other ports, it is a *WrongPort. Any other error shows the first request that does not fit, with its reply.
//
// The notes have one line for each thing that a user should know. Try needs Replies, and writes only keys that begin with "raftlab-".
func (s *System) Try(ctx context.Context, c harness.Cluster) (notes []string, err error) {
	t, err := s.tryAndLearnAgain(ctx, c)
	hasFailedAtOnce := err != nil && !t.hasWriter() && !errors.As(err, new(*Incomplete)) && ctx.Err() == nil
	if hasFailedAtOnce {
		return nil, t.explainByPort(ctx, err)
	}
	if err != nil {
		return nil, err
	}

	if t.loss != nil {
		t.notes = append(t.notes, t.loss.Error())
	}
	return t.notes, nil
}

// Prove is the part of Try with which each run begins, and reports whether the description has passed it. It repeats the trial for the
// time `patience`, because the cluster may still be starting. If the description does not fit by then, Validate returns the reason.
//
// Each operation goes to `history`. If that is nil, Err reports a write that the trial lost.
func (s *System) Prove(ctx context.Context, c harness.Cluster, patience time.Duration, history control.Recording) bool {
	isDescribed := s.Replies != nil || s.Paths.hasRole() || len(s.StatusPorts) > 0
	for began := time.Now(); isDescribed && !s.proven.Load(); {
		t := s.newTrial(c)
		t.history = history
		err := t.run(ctx, t.steps()...)
		if history == nil {
			s.interpreter().doubts.noteLoss(t.loss)
		}

		isLate := time.Since(began) >= patience
		if isLate && errors.Is(err, ErrNotServed) {
			err = cmp.Or(t.lacking.orNil(), err)
		}
		switch {
		case err == nil:
		case ctx.Err() != nil || errors.Is(err, ErrNotServed) && isLate: // the run explains a cluster that serves nobody
			return false
		case isLate || errors.As(err, new(*Incomplete)) || errors.As(err, new(misfit)):
			s.interpreter().doubts.raise(err)
			return false
		default:
			sleep.For(ctx, retryPause)
		}
	}
	return true
}

const (
	trialTimeout = 3 * time.Second // for a request, and for its effect to show
	retryPause   = 100 * time.Millisecond
)

// trial is one pass of Try or Prove.
type trial struct {
	*interpreter // with the items that the trial has learned
	cluster      harness.Cluster
	nodes        []string
	client       *client
	isThorough   bool              // the trial also proposes the lines without which verdicts are right, but weaker
	history      control.Recording // may be nil

	puts     []exchange // the first one at each node
	put      exchange   // that of the writer, a node whose reads show its put
	read     exchange   // the get that has shown it
	absent   exchange   // a get of a key that does not exist
	observed []observation
	last     exchange
	padding  string // of new values, so that a size in a reply varies

	// loss describes a confirmed write that reads don't show. Once a pass has proven the description, it is a bug of the store.
	loss error

	lacking Incomplete
	notes   []string
}

func (s *System) newTrial(c harness.Cluster) *trial {
	s.cluster.Store(&c)
	for _, node := range control.Names(c) { // a redirect may name any of them
		s.endpoints.LoadOrStore(node, func(ctx context.Context) (string, error) { return c.Endpoint(ctx, node) })
	}

	in, _ := s.newInterpreter() // Validate has reported the error
	return &trial{interpreter: in, cluster: c, nodes: control.Names(c), client: s.newClient(s.sender(), in), lacking: Incomplete{store: s}}
}

// steps returns what Try and Prove have in common.
func (t *trial) steps() []func(context.Context) error {
	switch {
	case t.store.Replies == nil:
		return []func(context.Context) error{t.tryStatus}
	case t.store.lacksRequests():
		return []func(context.Context) error{t.discover}
	}
	return []func(context.Context) error{
		t.findMethods, t.register, t.findWriter, t.keepToKeysOfWriter, t.tryWriter, t.checkFollower, t.tryOtherNodes, t.checkLearned,
		t.tryStatus,
	}
}

func (t *trial) run(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		err := step(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			return err
		}
	}

	t.store.proven.Store(true)
	return nil
}

// exchange is an operation of a trial.
type exchange struct {
	linearizability.Result
	op      linearizability.Operation
	node    string
	request string
	reply   *reply // the last one; nil if there was none
}

func (e exchange) String() string {
	answer := e.Error
	if e.reply != nil {
		answer = e.reply.String()
	}
	return fmt.Sprintf("request to %s: %s · reply: %s", e.node, e.request, answer)
}

func (e exchange) isOK() bool { return e.Outcome == linearizability.OK }

// contains reports whether the reply has a value anywhere, as it is or in Base64. This needs no description.
func (e exchange) contains(value string) bool {
	if e.reply == nil || !e.reply.isSuccess() {
		return false
	}
	body := string(e.reply.body)
	return strings.Contains(body, value) || strings.Contains(body, base64.StdEncoding.EncodeToString([]byte(value)))
}

func (t *trial) do(ctx context.Context, node string, op linearizability.Operation) exchange {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()

	op.ID = t.store.nextID() // above the numbers of the run that follows
	e := exchange{op: op, node: node, request: t.store.formOf(op.Kind).String()}
	send := func() linearizability.Result {
		endpoint, err := t.cluster.Endpoint(ctx, node)
		if err != nil {
			e.Result = attempt.Failed("%v", err)
			return e.Result
		}

		e.Result, e.reply = t.client.execute(ctx, endpoint, op, redirectsMax)
		if e.reply != nil && !t.isThorough {
			t.store.interpreter().result(op, *e.reply) // the run asks about an undeclared reply
		}
		return e.Result
	}

	if t.history == nil {
		send()
	} else {
		t.history(node, op, send)
	}
	if e.Exchange != nil {
		e.request = e.Exchange.Request
	}
	t.last = e
	return e
}

// write sends a new value.
func (t *trial) write(ctx context.Context, node string, kind linearizability.Kind, key, expect string) exchange {
	op := linearizability.Operation{Kind: kind, Key: key}
	if kind == linearizability.CAS {
		op.Expect = expect
	}
	if kind != linearizability.Delete {
		op.Value = fmt.Sprintf("value-%06d%s", t.store.nextID()%1e6, t.padding)
	}
	return t.do(ctx, node, op)
}

func (t *trial) get(ctx context.Context, node, key string) exchange {
	return t.do(ctx, node, linearizability.Operation{Kind: linearizability.Get, Key: key})
}

// eventually repeats a look for some seconds until it succeeds. A store that shows a write late has a bug, which is for a run to find.
func eventually(ctx context.Context, succeeds func() bool) bool {
	for began := time.Now(); !succeeds(); {
		if time.Since(began) > trialTimeout || !sleep.For(ctx, retryPause) {
			return false
		}
	}
	return true
}

// tookEffect reads the key of a put or a cas at the writer until it has the new value.
func (t *trial) tookEffect(ctx context.Context, write exchange) bool {
	return eventually(ctx, func() bool { return t.get(ctx, t.put.node, write.op.Key).contains(write.op.Value) })
}

// meaningOf is undeclared without a reply, and for a reply with two meanings.
func (t *trial) meaningOf(e exchange) meaning {
	if e.reply == nil {
		return undeclared
	}
	it, _ := t.match(string(e.op.Kind), *e.reply)
	return it.meaning
}

// noLeader matches "no leader" and the like.
var noLeader = regexp.MustCompile(`(?i)(no|not|wrong|unknown).?(the.|a.|known.)?leader|leader.(is.)?(unknown|not|election)`)

// mayLackLeader reports whether an election can explain a reply. It only decides whether the trial waits, and never a verdict.
func (t *trial) mayLackLeader(e exchange) bool {
	if e.reply == nil {
		return true
	}
	m := t.meaningOf(e)
	speaksOfLeader := m == undeclared && noLeader.MatchString(withoutUnset(string(e.reply.body)))
	return m.isRefusal() || speaksOfLeader
}

func notServed(e exchange) error { return fmt.Errorf("%w · %s", ErrNotServed, e) }

// noteLoss takes a write, and a read that contradicts it.
func (t *trial) noteLoss(write, read exchange) {
	if write.isOK() && read.isOK() {
		t.loss = t.store.wrong(string(write.op.Kind), "before the load, a get contradicted a confirmed write; "+
			"the workload registers checks these operations too · %s · %s", write, read)
	}
}

// hasWriter reports whether a get has returned the value of a put.
func (t *trial) hasWriter() bool { return t.read.contains(t.put.op.Value) }

// findWriter sends a put to each node, and looks for one that shows its put.
func (t *trial) findWriter(ctx context.Context) error {
	var candidates []exchange
	for _, node := range t.nodes {
		put := t.write(ctx, node, linearizability.Put, t.newKey(), "")
		t.puts = append(t.puts, put)
		if put.reply != nil && put.reply.status.isPositive() && put.Outcome != linearizability.Failed {
			candidates = append(candidates, put)
		}
	}

	isShown := func(put exchange) bool {
		t.put = put
		t.read = t.get(ctx, put.node, put.op.Key)
		return t.read.contains(put.op.Value)
	}
	accepted := slices.IndexFunc(candidates, func(put exchange) bool { return !t.mayLackLeader(put) })
	eventually(ctx, func() bool { return slices.ContainsFunc(candidates, isShown) || accepted < 0 })
	if t.hasWriter() {
		return t.findValue()
	}

	if err := t.doubts.raised(); err != nil {
		return err
	}
	if accepted >= 0 {
		isShown(candidates[accepted])
		if t.mayLackLeader(t.read) {
			return notServed(t.read)
		}
		if t.store.GRPC != nil && t.meaningOf(t.put) == undeclared { // most gRPC stores refuse with an OK
			return fmt.Errorf("%w · %s", notServed(t.put), t.read)
		}
		t.noteLoss(t.put, t.read)
		return t.store.wrong("get", "no node returns the value that was just written: either one of these requests is wrong, "+
			"or the store doesn't apply its writes (see the node logs) · %s · %s", t.put, t.read)
	}

	// Only the leader may look at the request, while its followers refuse any.
	isWrong := func(put exchange) bool {
		return !t.mayLackLeader(put) && put.reply.status.isWrongRequest()
	}
	if i := slices.IndexFunc(t.puts, isWrong); i >= 0 {
		return t.store.wrong("put", "no node confirms a put · %s", t.puts[i])
	}
	return notServed(t.puts[0])
}

// findValue finds the place and the encoding of the value in the reply to a get.
func (t *trial) findValue() error {
	got := *t.read.reply
	value := t.put.op.Value
	it, err := t.match("get", got)
	if err != nil {
		return err
	}
	if it.meaning != undeclared && it.meaning != confirmed {
		return outdated{t.store.wrong(string(it.meaning), "%s also matches a successful read; narrow it with body text · %s", it.written, t.read), it}
	}

	if !strings.Contains(string(got.body), value) {
		value = base64.StdEncoding.EncodeToString([]byte(value))
		if !t.isBase64 {
			t.isBase64 = true
			t.lacking.add("encoding", "base64", got.String())
		}
	} else if t.isBase64 && t.isThorough {
		t.isBase64 = false
		t.lacking.Lines = append(t.lacking.Lines, Line{Field: "encoding"})
	}

	path := parseDocument(got.body).pathTo(value)
	if raw, _ := t.valueIn(got); raw != value && path != "" {
		t.valuePath = path
		t.lacking.add("value", path, got.String())
	} else if raw != value && got.text() == value && t.isThorough {
		t.valuePath = ""
		t.lacking.Lines = append(t.lacking.Lines, Line{Field: "value"})
	}

	if _, decoded := t.valueIn(got); decoded != t.put.op.Value {
		advice := groupAdvice(t.valuePath)
		if advice != "" && decoded != "" {
			return t.store.wrong("value", "got %q instead of %s: %s · %s", shown(decoded), t.put.op.Value, advice, t.read)
		}
		return t.store.wrong("value", "%s is neither the whole body nor a JSON string in the declared encoding; "+
			"select it with a /regular expression/, or use a client program (%s init --language) · %s", t.put.op.Value, ownname.Command(), t.read)
	}
	return nil
}

// tryOtherNodes looks for refusals that the description would take for an answer.
func (t *trial) tryOtherNodes(ctx context.Context) error {
	var unsettled *exchange
	for _, put := range t.puts {
		if put.node == t.put.node || put.reply == nil {
			continue
		}

		t.learnFollower(ctx, put)
		m := t.meaningOf(put)
		isUnlike := put.reply.shape("") != t.put.reply.shape("") || len(t.lacking.Lines) > 0
		if m == confirmed && !t.tookEffect(ctx, put) {
			t.noteLoss(put, t.last)
			if isUnlike {
				return t.ambiguous(put, t.put, "a put that had no effect")
			}
		}
		if m != confirmed {
			if err := t.tryRefusals(ctx, put); err != nil {
				return err
			}
		}
		if err := t.tryReads(ctx, put); err != nil {
			return err
		}

		// A client may send such a request again (RFC 9110, sections 15.4.8 and 15.4.9).
		status := put.reply.status
		if m == undeclared && (status == http.StatusTemporaryRedirect || status == http.StatusPermanentRedirect) {
			t.learn(notExecuted, fmt.Sprint(status), put, false)
		} else if m == undeclared && (unsettled == nil || status.isPositive()) || m == follower && unsettled == nil {
			unsettled = &put
		}
	}

	mayHideLoss := unsettled != nil && unsettled.reply.status.isPositive() && t.meaningOf(*unsettled) == undeclared
	if mayHideLoss && len(t.lacking.Lines) == 0 && t.isThorough { // a run asks at its end
		return t.askAboutWrite(*unsettled)
	}

	// No trial can show that a write will never take effect: a deposed leader may give the same reply for a write in its log.
	if unsettled != nil {
		t.notes = append(t.notes, fmt.Sprintf("the outcome of this put counts as unknown · %s · if this reply guarantees that the write never takes effect, "+
			"declare it and the lab will check that too: %s", unsettled, t.store.lineWith(notExecuted, t.refusalPattern(*unsettled.reply))))
	}
	return t.doubts.raised()
}

// askAboutWrite returns the error for an undeclared 2xx to a put. No effect settles it: a put that has none was either refused or lost.
func (t *trial) askAboutWrite(put exchange) error {
	s := t.store
	pattern := put.reply.loosePattern(t.nodes)
	wide := t.wideItems(undeclaredReply{reply: *put.reply, operation: "put", pattern: pattern})
	return s.wrong(string(confirmed), "a put got an undeclared %s, which may hide a lost write: %s · if the write is committed, write %s · "+
		"if it never takes effect, write %s · if it may or may not, write %s", s.example("2xx", "OK"), put.reply,
		s.lineWith(confirmed, "put "+pattern), s.lineWith(notExecuted, pattern), s.lineWith(unknown, wide...))
}

// ambiguous returns the error for a reply that has the meaning of a genuine one, but not its effect.
func (t *trial) ambiguous(refusal, genuine exchange, what string) error {
	m := t.meaningOf(refusal)
	advice := "the replies are identical, so no description can tell them apart"
	if pattern := refusal.reply.loosePattern(t.nodes); pattern != genuine.reply.loosePattern(t.nodes) {
		advice = fmt.Sprintf("if it is a refusal, write %s, and make sure that %s does not match it, as with %s",
			t.store.lineWith(notExecuted, string(refusal.op.Kind)+" "+pattern), m, Line{string(m), []string{genuine.reply.loosePattern(t.nodes)}})
	}

	it, _ := t.match(string(refusal.op.Kind), *refusal.reply) // it has a meaning
	return outdated{t.store.wrong(string(m), "it matches the reply to %s · %s · the genuine reply: %s · %s", what, refusal, genuine.reply, advice), it}
}

// tryRefusals sends the other writes to a node that has not confirmed its put.
func (t *trial) tryRefusals(ctx context.Context, put exchange) error {
	for _, kind := range []linearizability.Kind{linearizability.CAS, linearizability.Delete} {
		genuine := slices.IndexFunc(t.observed, func(o observation) bool { return o.op.Kind == kind })
		refusesByStatus := put.Outcome == linearizability.Failed && put.reply.status.isAboutServer()
		if genuine < 0 || refusesByStatus {
			continue
		}

		fresh := t.write(ctx, t.put.node, linearizability.Put, t.newKeyOfWriter(ctx), "")
		if !t.tookEffect(ctx, fresh) {
			return notServed(fresh)
		}
		write := t.write(ctx, put.node, kind, fresh.op.Key, fresh.op.Value)
		hasChanged := func() bool { return !t.get(ctx, t.put.node, fresh.op.Key).contains(fresh.op.Value) }
		if write.isOK() && !eventually(ctx, hasChanged) {
			hasMeaning := func(o observation) bool { return o.op.Kind == kind && t.meaningOf(o.exchange) == t.meaningOf(write) }
			return t.ambiguous(write, t.observed[max(genuine, slices.IndexFunc(t.observed, hasMeaning))].exchange, fmt.Sprintf("a %s that had no effect", kind))
		}
	}
	return nil
}

// tryReads reads a key that exists at the node of a put. A stale or a wrong answer is for the run to find.
func (t *trial) tryReads(ctx context.Context, put exchange) error {
	read := t.get(ctx, put.node, t.put.op.Key)
	if read.reply == nil || read.contains(t.put.op.Value) {
		return nil
	}

	m := t.meaningOf(read)
	if m == missing && read.reply.shape("") != t.absent.reply.shape("") {
		return t.ambiguous(read, t.absent, "a get of a key that exists")
	}

	// A node that refuses writes with a 2xx may refuse reads in the same way. In JSON, a refusal does not look like a read.
	refusesWith2xx := t.meaningOf(put) != confirmed && put.reply.status.isPositive()
	raw, _ := t.valueIn(*t.read.reply)
	isUnlike := t.valuePath == "" || read.reply.shape("") != t.read.reply.shape(raw)
	if m == undeclared && read.reply.isSuccess() && refusesWith2xx && isUnlike {
		t.learn(notExecuted, "get "+t.refusalPattern(*read.reply), read, false)
	}
	return nil
}

func (t *trial) tryStatus(ctx context.Context) (err error) {
	eventually(ctx, func() bool {
		err = t.askStatuses(ctx)
		return err == nil
	})
	return err
}

// hasLabel matches a text such as state=leader, which is more than a role or its code.
var hasLabel = regexp.MustCompile(`[\s:=]`)

// askStatuses returns nil if a node is the leader, no two share an ID, and each path is in the status of some node.
func (t *trial) askStatuses(ctx context.Context) error {
	s := t.store
	if !s.Paths.hasRole() {
		return nil
	}

	var roles, found []string
	var sample, failure exchange
	nodeWithID := map[string]string{}
	for _, node := range t.nodes {
		e := t.askStatus(ctx, node)
		servesClients := slices.ContainsFunc(t.puts, func(put exchange) bool { return put.node == node && put.reply != nil })
		if e.reply == nil && servesClients && len(s.StatusPorts) > 0 {
			return s.wrong("status-port", "%s serves clients, but doesn't answer on this port · %s", node, e)
		}
		if e.reply == nil || !e.reply.isSuccess() {
			failure = e
			continue
		}

		status, paths := s.statusIn(e.reply.body)
		found = append(found, paths...)
		roles = append(roles, status.Role)
		sample = e

		if slices.Contains(paths, "node-id") {
			id, _ := parseDocument(e.reply.body).text(s.Paths.NodeID)
			if other, isTaken := nodeWithID[id]; isTaken { // both would seem to be the leader at once
				return s.wrong("node-id", "%s and %s have the same value at %s, but each node needs its own ID · %s", other, node, s.Paths.NodeID, e)
			}
			nodeWithID[id] = node
		}
	}
	if sample.reply == nil || failure.reply != nil && t.isThorough {
		return s.wrong("status", "the node returned no status · %s", failure)
	}

	for _, p := range s.Paths.ofStatus() {
		if p.path != "" && p.name != "snapshot" && !slices.Contains(found, p.name) { // a young node has no snapshot to report
			return s.wrong(p.name, "no node's status has a valid value at %s · %s", p.path, sample)
		}
	}
	if !slices.Contains(roles, "leader") && t.isThorough && s.Paths.LeaderID != "" {
		return s.wrong("leader-id", "no node has the same value at %s and %s · %s", s.Paths.NodeID, s.Paths.LeaderID, sample)
	}
	if !slices.Contains(roles, "leader") && (t.isThorough || slices.ContainsFunc(roles, isUnknownRole)) {
		advice := "if these are codes, add a line such as roles: {follower: 0, candidate: 1, leader: 2}"
		if slices.ContainsFunc(roles, hasLabel.MatchString) {
			advice = cmp.Or(groupAdvice(s.Paths.Role), advice)
		}
		return s.wrong("role", "the nodes report the roles %q, and none is the leader; %s · %s", roles, advice, sample)
	}
	return nil
}

func (t *trial) askStatus(ctx context.Context, node string) exchange {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout)
	defer cancel()

	e := exchange{node: node, request: t.store.statusRequest().String()}
	endpoint, err := t.cluster.Endpoint(ctx, node)
	if err == nil {
		e.reply, err = t.store.askStatus(ctx, endpoint)
	}
	if err != nil {
		e.Error = err.Error()
	}
	return e
}

// tryMember asks about each node. One that still joins gets only a note.
func (t *trial) tryMember(ctx context.Context) error {
	if t.store.Tasks[harness.MemberTask] == "" {
		return nil
	}

	ask := func(node string) error {
		ctx, cancel := context.WithTimeout(ctx, trialTimeout)
		defer cancel()
		return administrator{store: t.store}.Perform(ctx, t.cluster, harness.MemberTask, t.put.node, node)
	}
	for _, node := range t.nodes {
		var err error
		isVoter := eventually(ctx, func() bool {
			err = ask(node)
			return err == nil
		})

		switch {
		case isVoter:
		case node == t.put.node || errors.Is(err, harness.ErrUnsupported):
			return t.store.wrong("member", "the reply doesn't show %s as a voter · %v", node, err)
		default:
			t.notes = append(t.notes, fmt.Sprintf("the member request doesn't show %s as a voter · %v", node, err))
		}
	}
	return nil
}
