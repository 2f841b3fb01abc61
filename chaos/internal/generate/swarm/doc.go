// Package swarm draws the runs of a hunt.
//
//	space, err := swarm.New(subject)
//	run := space.Draw(seed)
//
// A [Queue] divides a hunt among its sources of runs: scenarios, generated rounds, the sweep of the disk calls, storms, extremes and
// timed runs. The random runs of a store that elects a leader are storms. Extremes are short storms under a condition that chance does
// not produce, such as a cluster with one voter (storm_extremes.go). Timed runs serve all other stores, and have what storms lack, such
// as damaged files (aims.go).
//
// # Extremes
//
// Random faults mostly meet three voters, small values, and no slowness that lasts. But stores have special code for the other cases. So
// about a tenth of a hunt goes to these conditions:
//
//   - a young cluster, whose log has only a few entries;
//   - a graceful shutdown of a leader whose writes are replicated, but not yet acknowledged;
//   - a node that takes a snapshot while it receives a newer one;
//   - mild slowness of links or disks, far below the election timeout, under which the cluster must serve;
//   - an empty node that joins a leader which has just had faults;
//   - two membership changes at once, the change from two voters to one, and a single voter;
//   - a backlog of about 1.5 MiB of entries;
//   - a power cut on the disk of POSIX.
//
// # Timed runs
//
// Few bugs of a cluster show under one fault at an arbitrary moment. Most need the cluster to be in some state, such as a node that
// catches up, and then a fault that meets this state. So a run has one state, brings the cluster into it again and again, and strikes
// each time at another moment and at other nodes. It uses only a few types of faults, because most faults undo the states that other
// faults need (Groce et al., "Swarm testing", ISSTA 2012). No rule of this package names a system or a bug.
//
// # Words
//
//   - A template is a fault without a time, such as "crash leader". Each type of faults has some (templates.go).
//   - A state is a condition of the cluster. Its setup is the faults that lead into it (states.go).
//   - A strike is a fault that is planned to meet a state. Its target is that of its template, the node in the state, or other nodes.
//   - An attempt is one setup with its strikes (attempt.go).
//   - A weight says how often a state or a type of faults has its turn.
//   - A scenario is a named run, which is fitted to the subject and not drawn (scenarios.go).
//
// # How a timed run is drawn
//
// New keeps the templates that the backend supports and that the system promises to survive, and the states that these can reach. It
// names the rest in Space.Gaps. DrawTimed then takes these steps, which depend only on the space and the seed:
//
//  1. It takes the state whose turn it is, and the type of faults whose turn it is: the aimed strike. Consecutive seeds go through both
//     by weight (turns.go), and types without proof come first. It also draws the size of the cluster, and the length of the run.
//  2. It chooses a few templates each for the aimed strike, for one type that is dangerous in this state, and for the setup.
//  3. It chooses a workload that these faults disturb (workloads.go), and settings for the nodes (settings.go). In some runs, a
//     minority stays away the whole time (absence.go).
//  4. It adds attempts until the run is long enough and has the aimed strike. It leaves out each fault that would make the schedule
//     invalid (fill.go). In some runs, the writes stop before the strikes (idle.go).
//  5. It draws the clients, of which some may only read, and the latency of network and disks (load.go).
//  6. It adds the closing restart of all nodes, so that the final reads show what is on the disks (ending.go).
//
// A hunt skips most seeds whose timed runs would only show a frequent finding again.
//
// An application has no such states. Its runs come from package applist.
package swarm
