// Package watch follows the containers of a compose application through a run, and decides after each fault whether it has recovered.
//
// The lab knows nothing about the application, so it compares the application with itself. It polls each container about once a second: its
// process, log, connections, messages, health check and ports. The polls before the first fault make the baseline, and after each heal the
// baseline must come back within a time limit. Meanwhile, the package runs the user's load and invariants. A run goes like this:
//
//	w := watch.New(containers, listener, system, 0)
//	w.AwaitStart(ctx)
//	w.Learn(ctx) // unless an earlier run has saved the baseline
//	w.StartLoad(ctx, cluster, config)
//	w.WarmUp(ctx, time.Minute)
//
//	w.Strike([]string{"db"}, true) // the caller now injects the fault, and heals it
//	w.Healed()
//	outcome := w.Recover(ctx, 1)
//
//	w.Settle(ctx, stopLoad, cluster.Start)
//	record := w.Stop(ctx, zero)
//
// Start reading at watch.go, and then at recover.go and waiter.go.
//
// # Parts and their state
//
// A Watch only calls its parts in the order of a run. Six types hold the state that parts share, and never wait or do I/O:
//
//   - timeline: when the phases and faults began, and what the run is doing now
//   - fleet: the containers, with all that was observed of them, and their baseline
//   - findings: the finished recoveries, the suspicions, and whether the run has failed
//   - damages: the requests that a fault has left with wrong data
//   - bursts and trialLog: the results of the fault `burst`, and of faults at steps
//
// The other parts do the work. Each has pointers only to the state that it uses, and to parts above it in this list:
//
//   - observer polls the containers, and writes what it sees into them
//   - workload runs the load
//   - invariantChecker runs the invariants
//   - workChecker finds lost and doubled work
//   - learner makes the baseline
//   - stepper injects faults at steps
//   - waiter waits until the containers and the load are back at the baseline
//   - recoverer takes one recovery through all its checks, and measures how late a failed one is
//
// Each file begins by saying which state it changes; adding an empty entry to a container's links or messages counts as no change.
//
// One lock, in the environment, guards all state. A method that is exported or takes a context acquires the lock itself, and never holds it
// while it waits. Any other method needs the caller to hold the lock, unless its comment says otherwise.
//
// In virtual time, a seed must repeat a run. So the order of polls, commands and timers is part of the behavior.
//
// # Terms
//
//   - A sign is one thing that the lab observes of a container, such as its health check, its log or its connections.
//   - A symptom is the way in which a container doesn't work at one poll. A trouble is a symptom that has outlasted its deadline, and fails
//     the run. A suspicion is something that a correct application may show too; it changes no verdict.
//   - A link is all connections from a container to one port of a service. A habit is a link in the baseline, with how often it is used.
//     After a heal, each habit that is used regularly must be used again.
//   - An ask is a request that a container repeats by itself, such as a heartbeat. An ask for work polls or waits for jobs, and must resume
//     after a heal.
//   - A copy is one private instance of the compose project. Its age is how long it has run, how long it has had a load, and how many
//     requests it has received.
//   - The control is a copy that a hunt runs without faults, like the control group of an experiment.
//   - A weak sign is a trouble that age alone could cause, such as a connection that falls silent. It counts only if the control doesn't
//     show it at the same age.
//   - A difference is a request whose writes differ from the baseline. It is sure if the messages prove lost or doubled work.
//   - Damage is wrong data that is confined to the requests that a fault has hit. It fails a check, but the run goes on if fresh requests,
//     sent after the recovery, are right.
//   - A job is a container that exits by itself before the first fault, such as a migration. A twin is an extra container with the image of
//     a service, in which commands run. An outside service is a mock of a third party, and isn't checked.
//   - A group is the faults between two recoveries. A wait is the time in which the lab expects a recovery; it is quiet while the load is
//     paused. Overtime is further watching after a failure, which tells a slow recovery from none.
//   - A step is one message of a request, or of the background traffic. A strike is a fault at a step, a trial is one execution of a
//     strike, and a sweep tries one fault at all steps of a request. The listener decodes these messages.
//   - A calm load, as in a hunt, saves CPU time: requests and checks run on demand, when a verdict waits for them.
//
// # The start
//
// The lab waits for each port in `ports` and `expose`, but for one in the image's EXPOSE only while the service shows no other sign of
// work. It accepts any certificate of a port. A health check that has never passed doesn't count after start-within, if Docker calls the
// container unhealthy.
//
// A run without a saved baseline watches the project for one time limit before its first fault, and for another after its last. A timer
// that doesn't fire during the first period is no part of the baseline. An error that a service repeats without faults is a part of it.
//
// # Recoveries
//
// Connections and logs get the length of the fault beyond the time limit, because a client may back off exponentially. A mute that lasts
// until the verdict adds no such time. With a load, errors in logs count only while the load is paused, because a request can cause an error
// that is correct.
//
// An invariant in `always` runs at the end of each recovery. During a fault under a calm load, its pauses begin at two seconds and double.
//
// # Lost and doubled work
//
// The trail of a request is the confirmed writes that carry its id, or are in a transaction that does. The baseline has those that each
// execution has stored equally often. After each recovery, the lab compares all requests so far with it (work.go).
//
// Only the effects count, which package steps tells from other writes. Any service may supply a missing effect. Of a worker's effects, only
// the last one must come. A SELECT that only calls a function of the application gets the faults of a write, but is no effect.
//
//   - Work is lost if a worker has removed the job, as with BRPOP or basic.ack, and has none of its effects. It is also lost if the answer
//     was 201, 202 or 204, but neither the usual INSERT nor any job is stored.
//   - Work is doubled if all effects of a service and of the workers add something, as INSERT and INCR do, and all are stored too often.
//   - A difference is a suspicion if a correct application could send the same messages: a queue may still have the job, or a later write
//     may be a refund.
//   - A missing write doesn't count if it got no answer, may be in a batch, or if the lab can't decode a connection to its store.
//
// Before a check fails, the lab waits for a repair: at least 65 s and two periods of the slowest timer, or as long as converge-within
// says. A request doesn't count as compared if it has a write that the baseline doesn't know, or no effect that the lab can count. A
// single run has these checks only with a fault at a step, a saved schedule, or the baseline of a hunt.
//
// # Second copies
//
// A replica fails its stop if it drops the request in three stops of three, and not without a stop. If the load calls the replicas itself,
// this is only a suspicion. Requests that reach a replica after its signal aren't checked, nor those that fail only because two replicas
// don't share their memory. A replica that calls no other service is busy only with a request that lasts 30 ms longer than the Docker daemon
// needs for the signal.
//
// # Times and rates
//
//   - A hunt learns the baseline for at least 65 s, and until the project shows nothing new.
//   - Unless converge-within is set, the time limit for a recovery is 30 s, or three times the slowest start. After a partition, it is at
//     least as long as that partition, up to two minutes, because TCP may wait so long before it retransmits.
//   - An invariant in `eventually` gets up to four times that limit while lines still leave its output.
//   - A hunt starts the load between two and twelve times a second. A second request runs during the delay of a step, unless the project
//     sets clients: 1.
package watch
