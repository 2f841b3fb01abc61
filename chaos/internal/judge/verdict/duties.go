package verdict

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/calls"
	"raftlab/internal/sets"
)

// duties says when each node of a store with guarantees had to serve: always, except while a fault kept it from a majority or could cause an
// election, and for Guarantees.ServesWithin afterwards.
type duties struct {
	*progress
	relieved  map[string][]control.Interval // by node; merged
	handovers []fault.Record                // those that began in a settled cluster
}

// clearCut has the faults that leave each node and link either working or not. During any other fault, no node has to serve.
var clearCut = []fault.Kind{fault.Partition, fault.OneWay, fault.Crash, fault.Pause, fault.PowerCut, fault.Transfer}

func (p *progress) duties() duties {
	d := duties{progress: p, relieved: map[string][]control.Interval{}}
	nodes := sets.Union(p.Nodes, p.load.nodes())

	warmUp := control.Interval{From: always.From, To: 0}
	for _, during := range slices.Concat([]control.Interval{warmUp}, p.uncounted(), p.notHealed(), p.deaths()) {
		d.relieve(nodes, during)
	}
	for _, f := range p.injections() {
		d.relieveFor(f, nodes)
	}
	for _, s := range p.states {
		d.relieve(sets.Except(nodes, servingIn(s)), s.Interval)
	}

	for node, times := range d.relieved {
		d.relieved[node] = merged(times)
	}
	return d
}

// relieve frees nodes from their duty for a time, and for the time that they have to recover from it. A vote can split any number of times,
// so each term that begins meanwhile leaves them half of that time again. The rule of progress limits such elections.
func (d *duties) relieve(nodes []string, during control.Interval) {
	during.To = min(during.To, always.To-d.Guarantees.ServesWithin) + d.Guarantees.ServesWithin
	for _, term := range d.Observed.Terms {
		if during.From <= term.At && term.At < during.To {
			during.To = max(during.To, term.At+d.Guarantees.ServesWithin/2)
		}
	}

	for _, node := range nodes {
		d.relieved[node] = append(d.relieved[node], during)
	}
}

// relieveFor handles the start and the heal of a fault. The states of the cluster decide about the time in between.
func (d *duties) relieveFor(f fault.Record, nodes []string) {
	whole := record.EffectOf(f).Interval
	isPlanned := f.Fault.Kind == fault.Transfer || f.Fault.Kind == fault.Crash && f.Fault.Word("signal") == "TERM" && len(f.Nodes) == 1

	endsSilently := f.Fault.Kind == fault.PowerCut || f.Fault.MayRestart() && len(f.With.Cut) > 0
	if endsSilently {
		d.relieve(nodes, control.Interval{From: whole.To, To: whole.To + d.Guarantees.NoticesSilenceWithin})
	}

	switch {
	case f.Fault.Directs(): // its directed times do not count, and its parts are faults of their own
	case f.Evidence.Waits || f.Fault.Kind.Type().Impact.Forgets:
		d.relieve(nodes, control.Interval{From: f.From, To: always.To})
	case !slices.Contains(clearCut, f.Fault.Kind):
		d.relieve(nodes, whole)
	case isPlanned && d.isAlone(f):
		d.handovers = append(d.handovers, f)
	case f.SparesLeader() && d.isAlone(f):
	default:
		d.relieve(nodes, control.Interval{From: f.From, To: f.Began()})
		d.relieve(nodes, control.Interval{From: f.To, To: whole.To})
	}
}

// isAlone reports whether a fault began in a settled cluster, and met no other fault. A transfer leaves the cluster settled.
func (d *duties) isAlone(f fault.Record) bool {
	own := record.EffectOf(f).Interval
	own.From -= d.Guarantees.ServesWithin

	return !f.IsPart() && !slices.ContainsFunc(d.Faults, func(other fault.Record) bool {
		return other.Number != f.Number && other.Fault.Kind != fault.Transfer && overlap(own, record.EffectOf(other).Interval)
	})
}

// servingIn returns the voters that form a majority in which each reaches all others. If a partition leaves a bridge, it returns none.
func servingIn(s record.State) []string {
	connected := s.Connected()
	isCutOffInside := func(l control.Link) bool {
		return slices.Contains(connected, l.From) && slices.Contains(connected, l.To)
	}
	if !s.Quorum() || s.IsDirected || slices.ContainsFunc(s.Lost.Cut, isCutOffInside) {
		return nil
	}
	return connected
}

func (d duties) isCalm(node string, during control.Interval) bool {
	during.To++ // an operation may take no time
	return !slices.ContainsFunc(d.relieved[node], func(relief control.Interval) bool { return overlap(relief, during) })
}

// patientTimeout is the operation timeout in which a client that knows all nodes gets past those that hang.
const patientTimeout = 6 * time.Second

// isOwed reports whether an operation had to succeed. A watch reports the end of its stream only later, so it never had to.
func (d duties) isOwed(op *operation) bool {
	during := load{op}.during()
	isCalm := func(node string) bool { return d.isCalm(node, during) }

	switch {
	case op.Kind == workload.Watch || op.Starting || op.Marks.Provoked:
		return false
	case d.Members.MayBeOutside(op.Node, op.Call) || d.mayUseDeadConnection(op):
		return false
	case !op.Marks.AnyNode:
		return isCalm(op.Node) || d.isLocalRead(op)
	case d.OperationTimeout >= patientTimeout:
		return slices.ContainsFunc(d.Nodes, isCalm)
	}
	return len(sets.Filter(d.Nodes, isCalm)) == len(d.Nodes)
}

// idleConnectionMax is how long a client keeps a connection that it does not use.
const idleConnectionMax = 30 * time.Second

// mayUseDeadConnection reports whether an operation got no reply after a fault that ends idle connections without telling the client. After
// a power cut, the node resets such a connection at once.
func (d duties) mayUseDeadConnection(op *operation) bool {
	if !op.Marks.NoReply {
		return false
	}

	return slices.ContainsFunc(d.injections(), func(f fault.Record) bool {
		isRecent := f.From <= op.Call && op.Call < record.EffectOf(f).To+idleConnectionMax
		isReset := f.Fault.Kind == fault.PowerCut && !d.hangs(op)
		return isRecent && (isReset || f.Fault.HitsClients() || f.Fault.Kind == fault.NewAddress || f.Fault.Kind == fault.PowerOff)
	})
}

// isLocalRead reports whether an operation is a stale read that needs no other node, at a node that has only been partitioned since it last
// had to serve.
func (d duties) isLocalRead(op *operation) bool {
	if op.Kind != calls.QueryStale {
		return false
	}
	request, err := calls.ParseTreeRequest(op.Value)
	if err != nil || request.After > 0 {
		return false
	}

	return slices.ContainsFunc(d.Faults, func(f fault.Record) bool {
		isInside := f.From <= op.Call && endOf(op) < f.To
		justBefore := control.Interval{From: f.From - 1, To: f.From - 1}
		return f.Fault.Kind == fault.Partition && isInside && d.isCalm(op.Node, justBefore) && !overlapped(f, d.Faults)
	})
}

func (d duties) handoverDuring(during control.Interval) (f fault.Record, found bool) {
	during.To++
	i := slices.IndexFunc(d.handovers, func(f fault.Record) bool { return overlap(record.EffectOf(f).Interval, during) })
	if i < 0 {
		return f, false
	}
	return d.handovers[i], true
}
