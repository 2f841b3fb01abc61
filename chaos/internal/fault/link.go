package fault

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// A link fault does not cut links, but makes them slow or unreliable. Without parameters, it affects every link of the target nodes, in
// both directions.
const (
	Loss      Kind = "loss"
	Delay     Kind = "delay"
	Reorder   Kind = "reorder"
	Duplicate Kind = "duplicate"
	Bandwidth Kind = "bandwidth"
	Hold      Kind = "hold"
)

func init() {
	share := func(name, usual, most string) Param {
		return Param{Name: name, Unit: Percent, Default: usual, Min: "0.1%", Max: most,
			Means: "percentage of packets affected"}
	}
	wait := func(name, usual, least, means string) Param {
		return Param{Name: name, Unit: Duration, Default: usual, Min: least, Max: "1m", Means: means}
	}

	registerLink(Type{Kind: Loss, Does: "drops some packets", Params: []Param{share("loss", "20%", "99%")}}, control.ShapeLinks,
		func(f Fault) control.Shape { return control.Shape{Loss: f.Value("loss")} })

	registerLink(Type{Kind: Delay, Does: "delays packets without reordering them", Params: []Param{
		wait("delay", "50ms", "0.1ms", "delay of each packet"), wait("jitter", "0s", "0s", "maximum random variation in the delay"),
		wait("grow", "0s", "0s", "time over which the delay ramps up from zero"), delaySpread}}, control.ShapeLinks,
		func(f Fault) control.Shape {
			return control.Shape{Delay: f.Duration("delay"), Jitter: f.Duration("jitter"), Grow: f.Duration("grow"), Spread: f.spreads()}
		})

	// For the nodes, held links are as good as cut, so the checks expect the same as during a partition.
	held := func(f Fault, nodes, members []string) []control.Link { return f.disturbs(nodes, members, nil) }
	registerLink(Type{Kind: Hold, Does: "holds packets back, and delivers them in order when healed", Draws: []string{},
		Impact: Impact{Nodes: Isolated, Cut: held}},
		control.ShapeLinks, func(Fault) control.Shape { return control.Shape{Hold: true} })

	registerLink(Type{Kind: Reorder, Does: "reorders some packets", Params: []Param{
		share("reorder", "25%", "100%"), wait("delay", "20ms", "0.1ms", "delay of the packets that are overtaken")}}, control.MixPackets,
		func(f Fault) control.Shape {
			return control.Shape{Reorder: f.Value("reorder"), Delay: f.Duration("delay")}
		})

	registerLink(Type{Kind: Duplicate, Does: "sends some packets twice", Params: []Param{share("duplicate", "25%", "100%")}},
		control.MixPackets,
		func(f Fault) control.Shape { return control.Shape{Duplicate: f.Value("duplicate")} })

	registerLink(Type{Kind: Bandwidth, Does: "limits the bandwidth of links", Params: []Param{
		{Name: "rate", Unit: Bytes, Default: "64KiB", Min: "100B", Max: "10GiB",
			Means: "bytes per second in each direction"}}}, control.ShapeLinks,
		func(f Fault) control.Shape { return control.Shape{Rate: uint64(f.Value("rate"))} })
}

// linkParams select some of the links of the targets, and some of their packets.
var linkParams = []Param{
	{Name: fromParam.Name, Unit: Text, Default: "all",
		Means: "the other ends of the links: all nodes and services, only the `nodes`, the lab's `clients`, " +
			"the `leader`, a `follower`, or names such as db2 or etcd*"},
	{Name: "direction", Unit: Word, Default: "both", Words: []string{"both", "out", "in"},
		Means: "out: only what the targets send; in: only what they receive"},
	{Name: "port", Unit: Number, Default: "0", Min: "0", Max: "65535",
		Means: "only packets from or to this TCP or UDP port; 0 means all ports"},
}

// ofClients is the value of the parameter `from` that selects the links between the clients of the lab and the targets.
const ofClients = "clients"

// registerLink adds a link fault. The function `shape` returns what the fault does to its links, and the backend needs the ability for it.
func registerLink(t Type, ability control.Ability, shape func(Fault) control.Shape) {
	kind := string(t.Kind)
	if t.Draws == nil {
		t.Draws = []string{kind + " all", kind + " leader"}
	}
	t.Target = All
	t.Services = true
	t.Params = append(t.Params, linkParams...)

	selected := func(f Fault) control.Shape {
		s := shape(f)
		s.Port = uint16(f.Value("port"))
		return s
	}
	t.Impact.BadLinks = true
	t.Impact.SlowClients = func(f Fault) bool { return tooBad(shape(f)) || shape(f).Hold && f.HitsClients() }

	t.Uses = withSpread(func(f Fault, s harness.System) ([]control.Ability, error) {
		switch {
		case f.HitsClients():
			return []control.Ability{control.DisturbClients}, nil
		case selected(f).Port != 0:
			return usesLinks(ability, control.SelectPorts)(f, s)
		}
		return usesLinks(ability)(f, s)
	})

	t.Check = func(f Fault) error {
		s := selected(f)
		if s.Jitter > s.Delay {
			return fmt.Errorf("jitter=%v must not be longer than delay=%v", s.Jitter, s.Delay)
		}
		if s.Spread && (s.Jitter > 0 || s.Grow > 0) {
			return errors.New("spread=random cannot be combined with jitter or grow")
		}
		if s.Hold && s.Port != 0 {
			return errors.New("port is not supported, because the checks treat held links as partitioned; use delay for one port")
		}
		needsPackets := s.Port != 0 || s.Reorder > 0 || s.Duplicate > 0
		if f.HitsClients() && needsPackets {
			return errors.New("from=clients is not supported: clients connect through the lab's proxy, " +
				"which forwards byte streams to a single port")
		}
		return checkFrom(f)
	}

	t.New = func() Action { return &link{shape: selected} }
	Register(t)
}

// HitsClients reports whether the fault affects the connections between the clients of the lab and the targets.
func (f Fault) HitsClients() bool {
	t := f.Kind.Type()
	if t.Impact.Clients {
		return true
	}
	return t.Impact.BadLinks && t.has(fromParam.Name) && f.Word(fromParam.Name) == ofClients
}

// tooBad reports whether links with this delay, loss and rate are so bad that operations of clients exceed their timeout.
func tooBad(s control.Shape) bool {
	late := longestDelay(s.Delay, s.Spread)+s.Jitter >= slow
	lossy := s.Loss >= 0.4                        // TCP then often waits for several seconds before a retransmission
	narrow := s.Rate > 0 && s.Rate < 16<<10       // 100 operations per second need more
	breaking := s.Reset >= 0.05 || s.EndAfter > 0 // nodes and clients may need most of the time to connect again
	return late || lossy || narrow || breaking
}

type link struct {
	shape   func(Fault) control.Shape
	links   []control.Link
	shaping control.Shaping // nil until Apply has disturbed the links

	// The map `passed` contains the traffic on each disturbed link during the fault. After a complete heal, the map `left` is
	// empty.
	passed, left map[control.Link]control.Passed
}

func (l *link) Prepare(_ context.Context, i *Injection) error {
	l.links = i.Fault.disturbs(i.Nodes, i.Members, i.Services)
	return nil
}

// disturbs returns the links that a link fault affects if its targets are `nodes`.
func (f Fault) disturbs(nodes, members, services []string) (all []control.Link) {
	switch from := f.Word(fromParam.Name); {
	case from == ofClients:
		for _, node := range nodes {
			all = append(all, control.Link{From: control.ClientSide, To: node}, control.Link{From: node, To: control.ClientSide})
		}
	case from == "all" || from == "nodes":
		all = touching(f.surroundings(nodes, members, services), nodes)
	default:
		all = isolate(f, nodes, f.surroundings(nodes, members, services))
	}

	return slices.DeleteFunc(all, func(l control.Link) bool {
		switch f.Word("direction") {
		case "out":
			return !slices.Contains(nodes, l.From)
		case "in":
			return !slices.Contains(nodes, l.To)
		}
		return false
	})
}

// touching returns both directions of every link that begins or ends at one of the nodes.
func touching(members, nodes []string) []control.Link {
	return links(members, func(i, j int) bool { return slices.Contains(nodes, members[i]) || slices.Contains(nodes, members[j]) })
}

func (l *link) Apply(ctx context.Context, i *Injection) (err error) {
	if err := i.Fault.Fits(i.Nodes, i.Members, i.Services...); err != nil {
		return err
	}
	if i.Fault.HitsClients() && i.Front != nil {
		l.shaping, err = i.Front.ShapeClients(ctx, l.links, l.shape(i.Fault))
		return err
	}
	l.shaping, err = i.Cluster.(control.Shaper).Shape(ctx, l.links, l.shape(i.Fault))
	return err
}

func (l *link) Observe(ctx context.Context, _ *Injection) (err error) {
	if l.shaping != nil {
		l.passed, err = l.shaping.Passed(ctx)
	}
	return err
}

func (l *link) Heal(ctx context.Context, _ *Injection) error {
	if l.shaping == nil {
		return nil
	}
	healed := l.shaping.Heal(ctx)
	var counted error
	l.left, counted = l.shaping.Passed(ctx)
	return errors.Join(healed, counted)
}

// expectedMin is the number of lost or duplicated packets that must be expected before Verify checks their share. With fewer
// packets, chance has too much influence.
const expectedMin = 20

// certainMin is the number of random values from which chance explains no wrong share or mean, even among thousands of brief faults.
const certainMin = 300

func (l *link) Verify(i *Injection, f *Findings) {
	var without []control.Link
	var sum control.Passed
	for _, link := range l.links {
		passed, found := l.passed[link]
		if !found && i.keepsRule(link) {
			without = append(without, link)
		}
		sum = sum.Add(passed)
	}
	f.Require(len(l.links) > 0 && len(without) == 0, "no traffic shaping rule was found for %s", arrows(without))
	f.Require(len(l.left) == 0, "%s still affected after the heal", humanize.Count(len(l.left), "link"))

	asked := l.shape(i.Fault)
	for _, node := range i.Nodes {
		l.verifyAt(i, f, node, sum)
	}

	var did []string
	share := func(name string, asked float64, of uint64) {
		if asked == 0 {
			return
		}
		f.Met(of > 0, "no packets were %s", name)
		check := f.Require
		if float64(sum.Packets)*asked < certainMin {
			check = f.Met
		}
		check(float64(sum.Packets)*asked < expectedMin || float64(of) > float64(sum.Packets)*asked/2 || name == "reordered",
			"only %s of %s packets were %s, not %.0f%%", humanize.Thousands(of), humanize.Thousands(sum.Packets), name, 100*asked)
		did = append(did, fmt.Sprintf("%s %s", humanize.Thousands(of), name))
	}
	share("lost", asked.Loss, sum.Lost)
	share("duplicated", asked.Duplicate, sum.Duplicated)
	share("reordered", asked.Reorder, sum.Reordered)

	if asked.Reset > 0 {
		f.Met(sum.Reset > 0, "no connection was reset")
		did = append(did, fmt.Sprintf("%s reset", humanize.Count(int(sum.Reset), "connection")))
	}
	if asked.EndAfter > 0 && asked.Spread {
		f.Met(sum.Ended > 0, "no connection was closed")
		did = append(did, fmt.Sprintf("%s closed at a random byte", humanize.Count(int(sum.Ended), "connection")))
	} else if asked.EndAfter > 0 {
		f.Met(sum.Ended > 0, "no connection carried %s in one direction, so none was closed", formatBytes(asked.EndAfter))
		did = append(did, fmt.Sprintf("%s closed after %s", humanize.Count(int(sum.Ended), "connection"), formatBytes(asked.EndAfter)))
	}
	did = append(did, verifyDelay(f, asked, sum, i.To-i.InForce)...)
	if sum.Overflowed > 0 {
		did = append(did, fmt.Sprintf("%s more lost because the lab's queue was full", humanize.Thousands(sum.Overflowed)))
	}

	f.Say("%s %s on %s: %s", humanize.Thousands(sum.Packets), carried(i.Seen.Relayed || i.Fault.HitsClients()),
		humanize.Count(len(l.passed), "link"), strings.Join(did, ", "))
}

// passedAt sums up the links of one target.
func (l *link) passedAt(node string) (sum control.Passed) {
	for _, link := range l.links {
		if link.From == node || link.To == node {
			sum = sum.Add(l.passed[link])
		}
	}
	return sum
}

// verifyAt requires that packets of a target went through the fault. It also requires an effect on them, unless chance can explain that
// there was none. Verify checks the amount of the effect for all targets together, whose traffic is `all`.
func (l *link) verifyAt(i *Injection, f *Findings, node string, all control.Passed) {
	asked := l.shape(i.Fault)
	own := l.passedAt(node)
	f.MetAt(node, own.Packets > 0, "no packets were sent on %s's links", node)
	if own.Packets == 0 || own == all {
		return
	}

	for _, effect := range []struct {
		due  bool
		seen uint64
	}{
		{float64(own.Packets)*asked.Loss >= expectedMin, own.Lost},
		{float64(own.Packets)*asked.Duplicate >= expectedMin, own.Duplicated},
		{float64(own.Packets)*asked.Reorder >= expectedMin, own.Reordered},
		{float64(own.Packets)*asked.Reset >= 2*expectedMin || asked.Reset == 1, own.Reset}, // half of the packets may have no data
		{asked.EndAfter > 0 && (!asked.Spread || own.Bytes >= expectedMin*asked.EndAfter), own.Ended},
		{asked.Delay > 0 && asked.Reorder == 0 && own.Released > 0, uint64(own.Held)},
	} {
		if effect.due {
			f.MetAt(node, effect.seen > 0, "the fault affected none of the %s on %s's links", humanize.Count(int(own.Packets), "packet"), node)
		}
	}
}

// verifyDelay checks how long the packets have waited in a fault that has lasted so long, and describes it.
func verifyDelay(f *Findings, asked control.Shape, sum control.Passed, lasted time.Duration) []string {
	mean := time.Duration(0)
	if sum.Released > 0 {
		mean = sum.Held / time.Duration(sum.Released)
	}

	// With a bandwidth limit, the expected delay is the average packet size divided by the limit.
	want := asked.Delay
	if asked.Rate > 0 && sum.Packets > 0 {
		want = time.Duration(float64(sum.Bytes) / float64(sum.Packets) / float64(asked.Rate) * float64(time.Second))
	}

	switch {
	case asked.Hold:
		f.Require(sum.Released == 0, "%s passed before the heal", humanize.Count(int(sum.Released), "packet"))
		return []string{"held until the heal"}
	case want == 0:
		return nil
	case asked.Grow > 0: // the last packet that has arrived was sent one delay before the end
		want = min(want, time.Duration(float64(want)*float64(lasted)/float64(asked.Grow+want)))
		f.Met(sum.Longest >= want/2, "the delay grew to %v, not to about %v", humanize.Duration(sum.Longest), humanize.Duration(want))
		return []string{fmt.Sprintf("delayed by up to %v", humanize.Duration(sum.Longest))}
	case asked.Spread: // the mean of few delays can be anything
		f.Met(sum.Held > 0, "no packet was delayed")
		f.Require(sum.Released < certainMin || mean >= want/2,
			"packets were delayed by %v, not by %v", humanize.Duration(mean), humanize.Duration(want))
	case asked.Reorder == 0:
		check := f.Require
		mayBeChance := asked.Jitter > 0 && sum.Released < certainMin
		if sum.Released == 0 || mayBeChance || asked.Rate > 0 { // the packets that still wait may be the large ones
			check = f.Met
		}
		check(mean >= want*8/10, "packets were delayed by %v, not by %v", humanize.Duration(mean), humanize.Duration(want))
	}
	return []string{fmt.Sprintf("delayed by %v on average", humanize.Duration(mean))}
}

// Effects lists what a link fault has done to the packets on a link, such as "120 packets, 31 lost".
func Effects(p control.Passed) string {
	did := []string{humanize.Count(int(p.Packets), "packet")}
	for _, effect := range []struct {
		count uint64
		what  string
	}{{p.Lost, "lost"}, {p.Duplicated, "duplicated"}, {p.Reordered, "reordered"}} {
		if effect.count > 0 {
			did = append(did, humanize.Thousands(effect.count)+" "+effect.what)
		}
	}
	if p.Reset > 0 {
		did = append(did, humanize.Count(int(p.Reset), "connection")+" reset")
	}
	if p.Ended > 0 {
		did = append(did, humanize.Count(int(p.Ended), "connection")+" closed")
	}
	if p.Changed > 0 {
		did = append(did, humanize.Count(int(p.Changed), "answer")+" changed")
	}
	if mean := p.Held / time.Duration(max(p.Released, 1)); mean > 0 {
		did = append(did, fmt.Sprintf("delayed by %v on average", humanize.Duration(mean)))
	}
	return strings.Join(did, ", ")
}

// carried names what the cluster counts when it measures the traffic on a link.
func carried(relayed bool) string {
	if relayed {
		return "TCP chunks"
	}
	return "packets"
}
