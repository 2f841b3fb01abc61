package swarm

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/fault"
)

// drawing says how the search uses a type of faults.
type drawing struct {
	// share is the number of runs in a round that strike with the type, if it is more than one.
	// It also weighs the faults that lead into a state.
	share int
	// forms are faults with alternatives: "crash {one|all}" stands for two faults. Without forms, the search uses fault.Type.Draws.
	forms []string
	// suits lists the workloads that the type disturbs most. Most of its runs have one of them.
	suits []string
	// optional is why the search uses the type only if Subject.Only names it.
	optional string
	once     bool // a second injection would change nothing
}

const forgets = "a node that silently forgets durable data breaks Raft and Paxos, so a correct system may fail; name the fault in --faults if yours promises to survive it"

// types has more runs for the faults that appear in more reports of bugs: restarts, lost writes, and links that work in part.
var types = map[fault.Kind]drawing{
	fault.Crash: {share: 6, forms: []string{
		"crash {all|all|all|all|all|all|all|all|all|all|majority|majority|leader|leader|leader|leader|follower|follower|one|one}",
		"crash {all|leader} signal=TERM", "crash {follower|leader} during=snapshot",
		"crash one {before|after}=fsync nth={1|2|3|4}", "crash one {before|after}=rename", "crash leader {before=fsync|after=write}"}},
	fault.PowerCut: {share: 4, forms: []string{
		"power-cut {all|all|majority|leader|one} {older=kept|older=kept keep=some|names=journal}",
		"power-cut {one|one|one|leader} before=fsync keep=some older=kept", "power-cut one after={fsync|rename} keep=some older=kept"}},
	fault.Partition: {share: 5, forms: []string{
		"partition {leader|leader|leader|leader-minority|half|follower|follower}", "partition leader from=follower"}},
	fault.OneWay: {share: 2, forms: []string{
		"one-way {leader|leader|follower} direction={out|in}", "one-way leader from=follower direction={out|in}"}},
	fault.Pause: {share: 4, forms: []string{"pause {leader|leader|leader|follower|majority}"}},
	// A message does most harm if it arrives after its receiver has lost its role, so most delays are longer than an election. They grow
	// slowly, because TCP takes a sudden delay for a loss, and stalls.
	fault.Delay: {share: 5, forms: []string{
		"delay leader direction=in delay={700ms grow=1.5s|1.5s grow=3s|2s grow=4s|2.5s grow=5s|2.5s grow=5s|3s grow=6s}",
		"delay {leader|follower} direction={out|both} delay=1s grow=2s", "delay leader from=follower delay=1.5s grow=3s", "delay all delay=100ms jitter=80ms"}},
	fault.Hold: {forms: []string{
		"hold {leader|leader|follower} direction={in|out|both}", "hold leader from=follower direction={in|out}"}},
	// Most commands rewrite or drop old data, which streams and reads of old versions still need.
	fault.Command: {share: 4, suits: []string{"watch", "versions"},
		forms: []string{"command {one|one|leader} pause={1ms|10ms}", "command {leader|all} pause=300ms"}},
	// A snapshot is one file among many, and often small, but it stands for all older data. NATS, ZooKeeper and raftd name it so.
	fault.BitFlip: {share: 2, forms: []string{"bit-flip {follower|leader|minority}", "bit-flip {follower|leader|minority} file=*snap*"}},
	// The timers of a node go on while it waits for its disk.
	fault.DiskHang: {share: 3, suits: []string{"lease", "lease", "lease", "lock"},
		forms: []string{"disk-hang {leader|leader|leader|follower}"}},
	fault.DiskSlow:   {forms: []string{"disk-slow {leader|follower|all} delay={50ms|300ms}"}},
	fault.Transfer:   {share: 2},
	fault.Loss:       {forms: []string{"loss {all|leader} loss={5%|20%}"}},
	fault.ClockJump:  {forms: []string{"clock-jump {leader|minority} by={-3s|5s}"}},
	fault.ClockSkew:  {forms: []string{"clock-skew {all|leader} up-to={5s|1h}"}},
	fault.ClockRate:  {forms: []string{"clock-rate {leader|follower} rate={0.1|5}"}},
	fault.CPU:        {forms: []string{"cpu {leader|follower} cpus=0.05"}},
	fault.Memory:     {forms: []string{"memory {leader|follower}"}},
	fault.DNS:        {forms: []string{"dns all answer={none|late|nxdomain}"}},
	fault.DiskFilled: {optional: "needs a disk of 64 MiB, which is too small for many systems; name the fault in --faults", forms: []string{"disk-filled {follower|leader}"}},
	fault.Remove:     {share: 2},
	fault.Leave:      {share: 2},
	fault.Upgrade:    {forms: []string{"upgrade all"}, once: true},
	fault.Rolling:    {forms: []string{"rolling all signal={KILL|TERM}"}},
	fault.NewAddress: {optional: "is only for an application, because the clients of a cluster may have learnt the addresses"},
	fault.AtStep:     {optional: "is only for an application"},
	fault.CutTail:    {optional: forgets},
	fault.OldCopy:    {optional: forgets},
}

// wanted returns the faults that the search should draw, whether they are possible or not.
func (s *Space) wanted() (map[fault.Kind][]fault.Fault, error) {
	all := map[fault.Kind][]fault.Fault{}
	only := s.Only
	if len(only) == 0 {
		for _, kind := range fault.Kinds() {
			if types[kind].optional == "" && kind != fault.Idle { // any run can have idle times
				only = append(only, string(kind))
			}
		}
	}
	for _, item := range only {
		if kind := fault.Kind(item); slices.Contains(fault.Kinds(), kind) {
			all[kind] = append(all[kind], s.formsOf(kind)...)
			continue
		}
		f, err := fault.ParseFault(item)
		if err != nil {
			return nil, err
		}
		all[f.Kind] = append(all[f.Kind], f)
	}
	return all, nil
}

func (s *Space) formsOf(kind fault.Kind) (faults []fault.Fault) {
	forms := types[kind].forms
	if forms == nil {
		forms = kind.Type().Draws
	}
	for _, form := range forms {
		for _, text := range expand(form) {
			f, err := fault.ParseFault(text)
			if err != nil {
				panic(fmt.Sprintf("swarm: %s: %v", text, err))
			}
			if f, aimed := s.aim(f); aimed {
				faults = append(faults, f)
			}
		}
		if kind.Type().Services && hard(kind) && form == forms[0] {
			for _, service := range s.Services {
				faults = append(faults, fault.Fault{Kind: kind, Target: fault.Named([]string{service})})
			}
		}
	}
	return faults
}

// aim replaces a target that needs the leader by a random one, if the system does not report its leader.
func (s *Space) aim(f fault.Fault) (_ fault.Fault, ok bool) {
	if s.Leader {
		return f, true
	}
	if f.Kind == fault.Transfer {
		return f, false
	} else if f.Target == fault.LeaderMinority {
		f.Target = fault.Minority
	} else if f.Target.NeedsLeader() {
		f.Target = fault.One
	}
	return f, !fault.Target(f.Params["from"]).NeedsLeader()
}

// expand returns a text for each combination of the alternatives in braces.
func expand(form string) (texts []string) {
	before, rest, found := strings.Cut(form, "{")
	if !found {
		return []string{form}
	}
	alternatives, after, _ := strings.Cut(rest, "}")
	for alternative := range strings.SplitSeq(alternatives, "|") {
		texts = append(texts, expand(before+alternative+after)...)
	}
	return texts
}

// hard reports whether the fault takes its nodes out of the cluster at once.
func hard(kind fault.Kind) bool {
	return slices.Contains([]fault.Kind{fault.Crash, fault.PowerCut, fault.Pause, fault.Partition, fault.OneWay}, kind)
}

// kills reports whether the fault ends processes, and starts them again.
func kills(kind fault.Kind) bool { return kind.Type().Impact.Nodes == fault.Ended }
