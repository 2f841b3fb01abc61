package chain

// This file is the vocabulary of plans: each word, what it needs, what `raftlab list plan` says about it, and how a record tells of it.
// It has only constant tables.

// Word is the smallest part of a plan: an action, a name for a node, or a moment. Records use the same words for their events.
type Word string

// A reign begins with one of these words, its length, which says when the leader is isolated.
const (
	Vote     Word = "vote"
	Elected  Word = "elected"
	Probe    Word = "probe"
	Append   Word = "append"
	Commit   Word = "commit"
	Write    Word = "write"
	Serve    Word = "serve"
	Snapshot Word = "snapshot"
)

// These additions may follow the length of a reign.
const (
	Split  Word = "split"
	Back   Word = "back"
	Rival  Word = "rival"
	Read   Word = "read"
	Stay   Word = "stay"
	Self   Word = "self"
	Narrow Word = "narrow"

	Pile  Word = "pile"
	Kill  Word = "kill"
	Pause Word = "pause"

	Restart   Word = "restart"
	Power     Word = "power"
	Tear      Word = "tear"
	Rename    Word = "rename"
	Interrupt Word = "interrupt"

	LateRequest  Word = "late-request"
	LateSnapshot Word = "late-snapshot"
	LateReply    Word = "late-reply"
	StaleReply   Word = "stale-reply"

	Remove      Word = "remove"
	RemoveTwo   Word = "remove-two"
	RemoveEarly Word = "remove-early"
	Shrink      Word = "shrink"
)

// Need is a set of things that a plan needs from the backend and the system, beside its faults.
type Need uint

const (
	Messages   Need = 1 << iota // the delivery of single messages, which only virtual time has
	Commands                    // the system can add and remove members
	Learners                    // the system has the command learner
	NewNodes                    // the backend can start an empty node
	Successors                  // the command transfer names the next leader
)

// Meaning explains a word.
type Meaning struct {
	Word  Word
	Needs Need
	Text  string
}

// Lengths are the words with which a reign begins.
var Lengths = []Meaning{
	{Vote, Messages, "the candidate is isolated before its voters' replies arrive; they arrive when the next leader has served"},
	{Elected, 0, "the leader is isolated immediately; in virtual time, before its first message"},
	{Probe, Messages, "the leader is isolated after its first requests and their replies"},
	{Append, Messages, "the leader gets a write, and is isolated after one to four exchanges of messages"},
	{Commit, Messages, "the leader is isolated as soon as it commits or acknowledges something"},
	{Write, 0, "clients read the latest writes, and the leader is isolated when it acknowledges a new one"},
	{Serve, 0, "like write, but the leader first serves 12 to 23 operations"},
	{Snapshot, 0, "like write, but the leader first takes writes until its status shows a new snapshot"},
}

// Additions are the words that may follow a length.
var Additions = []Meaning{
	{Split, Messages, "the election begins with two candidates in one term"},
	{Back, 0, "the round counts only if this leader is a node that was isolated during the previous item"},
	{Rival, Messages, "the round counts only if a node that returns asks for votes in the term of the previous leader"},
	{Read, 0, "the round counts only if a client reads at the deposed leader, after the new leader has acknowledged a write"},
	{Stay, 0, "the leader is not isolated, and the next item has the same majority"},
	{Self, 0, "the leader itself is the shared node, and its followers are isolated"},
	{Narrow, Messages, "the new leader loses a voter at once, which hears nothing from it, and joins the nodes that are isolated"},
	{Pile, 0, "clients write to the leader after it is isolated, and wait long for the answers; its log gets uncommitted entries"},
	{Kill, 0, "the nodes that are isolated are also killed, and start when a majority needs them"},
	{Pause, 0, "the nodes that are isolated are also paused, and resume when the next leader has served"},
	{Restart, 0, "the shared node is killed and restarts"},
	{Power, 0, "the shared node loses power; if the leader has served already, clients are writing at that moment"},
	{Tear, 0, "the shared node loses power before an fsync, and keeps some sectors of the write"},
	{Rename, 0, "the shared node is killed after it renames a file during a snapshot; each round takes the next rename"},
	{Interrupt, Messages, "the shared node is behind the leader's snapshot, and is killed at one of its next fsyncs"},
	{LateRequest, Messages, "a request to the shared node is delayed until newer ones have arrived, or else until the next term"},
	{LateSnapshot, Messages, "the shared node is behind the leader's snapshot, and the first large request to it arrives late"},
	{LateReply, Messages, "the last replies of the shared node arrive when the next leader has served"},
	{StaleReply, Messages, "the last replies of the shared node arrive when the leader is elected again"},
	{Remove, Commands, "the leader is asked to remove a node after it is isolated"},
	{RemoveTwo, Commands, "the leader is asked to remove two nodes after it is isolated"},
	{RemoveEarly, Messages | Commands, "the leader is asked to remove a node before its first message"},
	{Shrink, Commands, "the leader removes a node that is isolated, and commits this change"},
}

// A reign names no nodes. In Plan.Actions, its words have one of these.
const (
	TheShared Word = "shared"
	TheRest   Word = "rest" // those outside of the majority
)

// A step begins with one of these words, or with some of those of a reign: see Steps.
const (
	Cut      Word = "cut"
	Deaf     Word = "deaf"
	Mute     Word = "mute"
	Link     Word = "link"
	Fast     Word = "fast"
	Throttle Word = "throttle"
	Fail     Word = "fail"
	Hang     Word = "hang"
	Lose     Word = "lose"
	Heal     Word = "heal"

	Load    Word = "load"
	Fill    Word = "fill"
	Compact Word = "compact"
	Wait    Word = "wait"

	Start    Word = "start"
	Add      Word = "add"
	Learner  Word = "learner"
	Transfer Word = "transfer"

	Depend Word = "need"
	Lead   Word = "lead"
	Calm   Word = "calm"

	Behind    Word = "behind"
	FarBehind Word = "far-behind"
	Longer    Word = "longer"
	Compacted Word = "compacted"
	OlderTerm Word = "older-term"
	NewerTerm Word = "newer-term"
	Campaigns Word = "campaigns"
)

// Only records have these words.
const (
	Bare     Word = "bare"    // the partition that leaves a reign its bare majority
	Expel    Word = "expel"   // the step remove, as opposed to the addition
	Replace  Word = "replace" // an empty node has taken the place of a removed one, after a round
	Injected Word = "fault"   // a step that names a fault type
	Spared   Word = "spared"  // a fault has waited in vain for its disk call
)

// Steps are the words with which a step begins.
var Steps = []Meaning{
	{Cut, 0, "the node is isolated from all other nodes"},
	{Deaf, 0, "the node can send, but not receive"},
	{Mute, 0, "the node can receive, but not send"},
	{Link, 0, "the node and the leader reach each other despite their partitions, until one of them is isolated again; link:b@c connects b with c"},
	{Kill, 0, "the node is killed"},
	{Power, 0, "the node loses power"},
	{Pause, 0, "the node is paused"},
	{Restart, 0, "the node is killed and restarted"},
	{Fast, Messages, "the node's clocks run four times as fast, until the end of the round"},
	{Fail, Messages, "a write or fsync on the node returns EIO; needs a moment, as in fail:b@vote-1"},
	{Hang, Messages, "the node's fsyncs block; needs a moment, as in hang:b@vote-1"},
	{Throttle, Messages, "each connection buffers only 16 KiB, until the end of the last round; only as throttle:all"},
	{Lose, Messages, "the node's messages that a partition holds back are dropped, in both directions; without lose, they arrive at the heal"},
	{Heal, 0, "all faults on the node heal, except a fast clock"},

	{Write, 0, "the lab waits until the healthy nodes have a leader; then all clients but five send a write to the node"},
	{Pile, 0, "all clients but five send a write to a node that cannot commit, and wait long for the answers; its log gets uncommitted entries"},
	{Read, 0, "a client reads the latest write at the node"},
	{Load, 0, "with at=, clients send operations to the node, and read each acknowledged write at once at another node"},
	{Fill, 0, "clients write until the next snapshot is nearly due; does nothing if the store has a snapshot command"},
	{Compact, 0, "clients write until the node shows a new snapshot"},
	{Wait, 0, "the lab waits until the node begins an election, or for as long as one takes"},

	{Start, Commands | NewNodes, "an empty node starts; only as start:new"},
	{Add, Commands, "the leader is asked to make the node a voter"},
	{Learner, Commands | Learners, "the leader is asked to make the node a learner"},
	{Remove, Commands, "the leader is asked to remove the node, whose process keeps running"},
	{Transfer, 0, "the leader is asked to transfer leadership to the node"},

	{Serve, 0, "the healthy nodes must make progress, and clients then read at the node"},
	{Depend, 0, "the node is healed, and followers are isolated until the majority needs it; this majority must make progress"},
	{Lead, 0, "like need; then the node is connected only to the voters that were isolated, whose logs are older, so it must become their leader; " +
		"a second lead connects it to the other voters"},
	{Calm, 0, "all faults end, but only a bare majority is connected, and must make progress; it has the node, and preferably others that had a fault"},

	{Behind, 0, "the round counts only if the node has applied less than the leader"},
	{FarBehind, 0, "the round counts only if the node's applied index is below that of the leader's snapshot"},
	{Longer, 0, "the round counts only if the node is far-behind, but its log goes beyond the leader's snapshot; " +
		"if the status has no last_index, the lab estimates the log's length from the uncommitted writes"},
	{Compacted, 0, "the round counts only if the node's log ends at its own snapshot"},
	{OlderTerm, 0, "the round counts only if the node has an older term than the leader"},
	{NewerTerm, 0, "the round counts only if the node has a newer term than the leader"},
	{Campaigns, 0, "the round counts only if the node has a newer term than the leader, or is a candidate"},
}

// A step names its node by one of these words.
const (
	TheLeader  Word = "leader"
	AFollower  Word = "follower"
	TheNewNode Word = "new"
	TheFormer  Word = "former"
	Followers  Word = "followers"
	AllNodes   Word = "all"
)

// letters name the voters at the start of a round, and first their leader.
var letters = []Word{"a", "b", "c", "d", "e"}

// Targets are the words for nodes.
var Targets = []Meaning{
	{"a", 0, "the leader at the start of the round"},
	{"b", 0, "its first follower, in a random order"},
	{"c", 0, "its second follower"},
	{"d", 0, "its third follower"},
	{"e", 0, "its fourth follower"},
	{TheLeader, 0, "the current or most recent leader"},
	{AFollower, 0, "a healthy voter other than the leader; if there are several, the last of a to e"},
	{TheFormer, 0, "a former leader: the node that a timed action last hit as `leader`, with a fault or a membership change"},
	{TheNewNode, 0, "the node that start:new has started"},
	{AllNodes, 0, "all nodes; only with a fault type, kill, power, restart, fast, throttle, lose, heal, load, read and serve"},
	{Followers, 0, "like all, but without the most recent leader"},
}

// A fault can wait for one of these moments, or for Vote or Snapshot.
const (
	CatchUp Word = "catch-up"
	Receive Word = "receive"
	Call    Word = "call"
	Rare    Word = "rare"
)

// Moments are the activities that a step can provoke, to inject its fault in the middle of them.
var Moments = []Meaning{
	{Vote, Messages, "the lab heals the node, and isolates the leader to force an election; the fault comes at the Nth disk call of the node"},
	{Snapshot, Messages, "the lab heals the node, and makes it take a snapshot; the fault comes at the Nth disk call, " +
		"counted from the first call that ordinary writes do not make"},
	{CatchUp, Messages, "the lab heals the node, which then truncates its log, installs a snapshot or appends entries; the fault comes at the Nth disk call"},
	{Receive, Messages, "the lab heals the node; the fault comes when it has received N times 48 KiB, and has not caught up yet"},
	{Call, Messages, "the fault comes at the Nth call from now with which the node changes a file; " +
		"without at=, the actions before it decide what the node does"},
	{Rare, Messages, "like call, but does not count the calls that the node keeps repeating, such as the appends to its log"},
}

// These lists say what a word can be combined with.
var (
	cutWords     = Item{Bare, Cut, Deaf, Mute}                                               // become partitions
	commandSteps = Item{Add, Learner, Remove, Transfer}                                      // can name their receiver after @
	stepsAtDisk  = Item{Kill, Power, Fail, Hang}                                             // can wait for a disk call
	stepsInData  = Item{Kill, Power, Pause, Cut}                                             // can wait for the moment Receive
	stepsAtAll   = Item{Kill, Power, Restart, Fast, Throttle, Lose, Heal, Load, Read, Serve} // can name several nodes
	several      = Item{AllNodes, Followers}                                                 // are the names for several nodes

	timedAtOnce  = Item{Link, Lose, Write, Read, Compact, Start, Add, Learner, Remove, Transfer} // can have at=
	timedLasting = Item{Cut, Deaf, Mute, Kill, Power, Pause, Fast, Fail, Hang, Throttle, Load}   // can have at= and for=
	timedCalls   = Item{Call, Rare}                                                              // are the moments that can have at=
)

// Removals are the events in which a leader is asked to remove a node.
var Removals = Item{Remove, RemoveEarly, Shrink, Expel}

// sentences describes the Event of each word. The placeholders stand for its fields.
var sentences = map[Word]string{
	Vote:         "{peer}'s reply to a vote request reached {node} late",
	Split:        "{node} and {peer} were candidates in the same term",
	Rival:        "{node} asked {peer} for a second vote in the same term",
	Narrow:       "{node} heard nothing from the leader",
	Pile:         "{node} received {writes} while isolated",
	Kill:         "{node} was killed",
	Pause:        "{node} was paused",
	Restart:      "{node} restarted",
	Power:        "{node} lost power",
	Tear:         "{node} lost power while writing {file}",
	Rename:       "{node} was killed after renaming {file}",
	Interrupt:    "{node} was killed while fsyncing {file}",
	LateRequest:  "a request from {peer} reached {node} late",
	LateSnapshot: "a large request from {peer} reached {node} late",
	LateReply:    "a reply from {peer} reached {node} late",
	StaleReply:   "{peer}'s reply from an earlier term reached {node}",
	Remove:       "{node} was asked to remove {peer} while isolated",
	RemoveEarly:  "{node} was asked to remove {peer} before its first message",
	Shrink:       "{node} removed {peer}",
	Read:         "a client read from the deposed leader {node}",

	Cut:      "{node} was isolated",
	Deaf:     "{node} could send, but not receive",
	Mute:     "{node} could receive, but not send",
	Link:     "{node} and {peer} could reach each other",
	Fast:     "{node}'s clock ran fast",
	Fail:     "{node} got a disk error",
	Hang:     "{node}'s disk hung",
	Lose:     "{node}'s pending messages were dropped",
	Heal:     "the faults on {node} were healed",
	Start:    "{node} started without data",
	Write:    "{node} got {writes}",
	Compact:  "{node} took a snapshot",
	Snapshot: "{node} was asked for a snapshot",
	Wait:     "{node}'s election timeout expired",
	Transfer: "{node} was asked to transfer leadership to {peer}",
	Add:      "{node} was asked to add {peer} as a voter",
	Learner:  "{node} was asked to make {peer} a learner",
	Expel:    "{node} was asked to remove {peer}",
	Replace:  "{peer} replaced {node}",
	Depend:   "{node} was needed for the majority",
	Lead:     "{node} was the leader of a bare majority",
	Calm:     "the earlier faults ended; {peer} were connected, and had to serve",
	Injected: "the fault {fault} began",
	Spared:   "{node} made no further disk call",
}
