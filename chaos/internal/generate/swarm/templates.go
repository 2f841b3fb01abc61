package swarm

import (
	"fmt"
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
)

// typeRule says how the search uses a type of faults.
type typeRule struct {
	// weight is the number of runs in a round that aim at the type, if it is more than one. It also counts in the choice of a setup.
	weight int
	// templates may have alternatives: "crash {one|all}" stands for two. Without templates, the search uses fault.Type.Draws.
	templates []string
	// suits lists the workloads that the type disturbs most. Most of its runs have one of them.
	suits []string
	// optional is why the search uses the type only if Subject.Only names it.
	optional string
	once     bool // a second injection would change nothing
}

const forgets = "a node that silently forgets durable data breaks Raft and Paxos, so a correct system may fail; " +
	"name the fault in --faults if yours is meant to survive it"

// types has more runs for the faults that appear in more reports of bugs: restarts, lost writes, and links that work in part.
var types = map[fault.Kind]typeRule{
	fault.Crash: {weight: 6, templates: []string{
		"crash {all|all|all|all|all|all|all|all|all|all|majority|majority|leader|leader|leader|leader|follower|follower|one|one}",
		"crash {all|leader} signal=TERM", "crash {follower|leader} during=snapshot",
		"crash one {before|after}=fsync nth={1|2|3|4}", "crash one {before|after}=rename", "crash leader {before=fsync|after=write}"}},
	fault.PowerCut: {weight: 4, templates: []string{
		"power-cut {all|all|majority|leader|one} {older=kept|older=kept keep=some|names=journal}",
		"power-cut {one|one|one|leader} before=fsync keep=some older=kept", "power-cut one after={fsync|rename} keep=some older=kept"}},
	fault.Partition: {weight: 5, templates: []string{
		"partition {leader|leader|leader|leader-minority|half|follower|follower}", "partition leader from=follower"}},
	fault.OneWay: {weight: 2, templates: []string{
		"one-way {leader|leader|follower} direction={out|in}", "one-way leader from=follower direction={out|in}"}},
	fault.Pause: {weight: 4, templates: []string{"pause {leader|leader|leader|follower|majority}"}},
	// A message does most harm if it arrives after its receiver has lost its role, so most delays are longer than an election. They grow
	// slowly, because TCP takes a sudden delay for a loss, and stalls.
	fault.Delay: {weight: 5, templates: []string{
		"delay leader direction=in delay={700ms grow=1.5s|1.5s grow=3s|2s grow=4s|2.5s grow=5s|2.5s grow=5s|3s grow=6s}",
		"delay {leader|follower} direction={out|both} delay=1s grow=2s", "delay leader from=follower delay=1.5s grow=3s",
		"delay all delay=100ms jitter=80ms"}},
	fault.Hold: {templates: []string{
		"hold {leader|leader|follower} direction={in|out|both}", "hold leader from=follower direction={in|out}"}},
	// Most commands rewrite or drop old data, which streams and reads of old versions still need.
	fault.Command: {weight: 4, suits: []string{"watch", "versions"},
		templates: []string{"command {one|one|leader} pause={1ms|10ms}", "command {leader|all} pause=300ms"}},
	// A snapshot is one file among many, and often small, but it stands for all older data. NATS, ZooKeeper and raftd name it so.
	fault.BitFlip: {weight: 2, templates: []string{
		"bit-flip {follower|leader|minority}", "bit-flip {follower|leader|minority} file=*snap*"}},
	// The timers of a node go on while it waits for its disk.
	fault.DiskHang: {weight: 3, suits: []string{"lease", "lease", "lease", "lock"},
		templates: []string{"disk-hang {leader|leader|leader|follower}"}},
	fault.DiskSlow:  {templates: []string{"disk-slow {leader|follower|all} delay={50ms|300ms}"}},
	fault.Transfer:  {weight: 2},
	fault.Loss:      {templates: []string{"loss {all|leader} loss={5%|20%}"}},
	fault.ClockJump: {templates: []string{"clock-jump {leader|minority} by={-3s|5s}"}},
	fault.ClockSkew: {templates: []string{"clock-skew {all|leader} up-to={5s|1h}"}},
	fault.ClockRate: {templates: []string{"clock-rate {leader|follower} rate={0.1|5}"}},
	fault.CPU:       {templates: []string{"cpu {leader|follower} cpus=0.05"}},
	fault.Memory:    {templates: []string{"memory {leader|follower}"}},
	fault.DNS:       {templates: []string{"dns all answer={none|late|nxdomain}"}},
	fault.DiskFilled: {optional: "needs a disk of 64 MiB, which is too small for many systems; name the fault in --faults",
		templates: []string{"disk-filled {follower|leader}"}},
	fault.Remove:     {weight: 2},
	fault.Leave:      {weight: 2},
	fault.Upgrade:    {templates: []string{"upgrade all"}, once: true},
	fault.Rolling:    {templates: []string{"rolling all signal={KILL|TERM}"}},
	fault.NewAddress: {optional: "applies only to applications, because a cluster's clients may have cached the addresses"},
	fault.Burst:      {optional: "applies only to applications"},
	fault.SecondCopy: {optional: "applies only to applications"},
	fault.AtStep:     {optional: "applies only to applications"},
	fault.Chain:      {optional: "is used only by the scenarios", templates: []string{"chain all"}},
	fault.CutTail:    {optional: forgets},
	fault.OldCopy:    {optional: forgets},
}

// wanted returns the templates that the search should use, whether they are possible or not.
func (s *Space) wanted() (map[fault.Kind][]fault.Fault, error) {
	all := map[fault.Kind][]fault.Fault{}
	if len(s.Only) == 0 {
		for _, kind := range fault.Kinds() {
			if types[kind].optional == "" && kind != fault.Idle { // any run can have idle times
				all[kind] = s.templatesOf(kind)
			}
		}
	}

	for _, item := range s.Only {
		if kind := fault.Kind(item); slices.Contains(fault.Kinds(), kind) {
			all[kind] = append(all[kind], s.templatesOf(kind)...)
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

// templatesOf returns the templates of a type. A hard fault also has one for each service beside the nodes.
func (s *Space) templatesOf(kind fault.Kind) (templates []fault.Fault) {
	texts := types[kind].templates
	if texts == nil {
		texts = kind.Type().Draws
	}

	for i, text := range texts {
		templates = append(templates, s.parseTemplates(text)...)
		if i == 0 && kind.Type().Services && hard(kind) {
			for _, service := range s.Services {
				templates = append(templates, fault.Fault{Kind: kind, Target: fault.Named([]string{service})})
			}
		}
	}
	return templates
}

// parseTemplates returns those alternatives of a text that fit what the system reports.
func (s *Space) parseTemplates(text string) (templates []fault.Fault) {
	for _, alternative := range expand(text) {
		f, err := fault.ParseFault(alternative)
		if err != nil {
			panic(fmt.Sprintf("swarm: %s: %v", alternative, err))
		}

		fits := true
		if !s.Leader {
			f, fits = withoutLeader(f)
		}
		if fits {
			templates = append(templates, f)
		}
	}
	return templates
}

// withoutLeader replaces a target that needs the leader by a random one. It returns false if the fault cannot do without the leader.
func withoutLeader(f fault.Fault) (_ fault.Fault, ok bool) {
	switch {
	case f.Kind == fault.Transfer, fault.Target(f.Params["from"]).NeedsLeader():
		return f, false
	case f.Target == fault.LeaderMinority:
		f.Target = fault.Minority
	case f.Target.NeedsLeader():
		f.Target = fault.One
	}
	return f, true
}

// expand returns a text for each combination of the alternatives in braces.
func expand(text string) (texts []string) {
	before, rest, found := strings.Cut(text, "{")
	if !found {
		return []string{text}
	}

	alternatives, after, _ := strings.Cut(rest, "}")
	for alternative := range strings.SplitSeq(alternatives, "|") {
		texts = append(texts, expand(before+alternative+after)...)
	}
	return texts
}
