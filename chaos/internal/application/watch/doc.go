// Package watch follows the live containers of an application through a run.
//
// A goroutine for each container looks at it about once a second: at its process, its log, its connections, its health check and its
// ports. Before the first fault, these looks make the baseline (start.go, baseline.go). After each heal, they show whether the baseline is
// back (recover.go, judge.go). The messages of the services are a part of it (messages.go). The package also executes the user's load and
// invariants, and single requests for the faults at steps (steps.go).
//
// Each check keeps its own observations, and judges them as a function of a moment (moment.go): the logBook, the health, the portBook, the
// traffic, the asks and the restarts of a container, each load, each invariant, the work, and the damages. The Watch has the lock, reads
// the clock, executes the commands, and applies what the checks return.
//
// Call AwaitStart, Learn, StartLoad and WarmUp; then Strike, Healed and Recover for each fault; then Settle; and in any case Stop.
//
// # The start
//
// The Watch waits for each port in `ports` and `expose`, but for one in the image's EXPOSE only while the service shows no other sign of
// work. It accepts any certificate of a port. A health check that has never passed does not count after start-within, if Docker calls the
// container unhealthy.
//
// A run without a saved baseline watches the project for as long as a recovery may take, before its first fault and after its last. A timer
// that does not fire during the first watch is no part of the baseline. An error that a service repeats without faults is a part of it.
//
// # Recoveries
//
// Connections and logs get the length of the fault beyond the time limit, because a client may double its pauses. A mute that lasts until
// the verdict adds no such time. With a load, errors in logs count only while the load pauses, because a request can cause an error that is
// correct.
//
// Each check starts a program, so a hunt runs checks when a verdict waits for them. An invariant in `always` runs at the end of each
// recovery. During a fault, its pauses begin at two seconds and double.
//
// # Lost and doubled work
//
// The trail of a request is the confirmed writes that carry its id, or are in a transaction that does. The baseline has those that each
// execution has stored equally often. After each recovery, the Watch compares all requests so far with it (work.go).
//
// Only the effects count, which package steps tells from other writes. Any service may supply a missing effect. Of a worker's effects, only
// the last one must come. A SELECT that only calls a function of the application gets the faults of a write, but is no effect.
//
//   - Work is lost if a worker has removed the job, as with BRPOP or basic.ack, and has none of its effects. It is also lost if the answer
//     was 201, 202 or 204, but neither the usual INSERT nor any job is stored.
//   - Work is doubled if all effects of a service and of the workers add something, as INSERT and INCR do, and all are stored too often.
//   - A difference is a suspicion if a correct application could send the same messages: a queue may still have the job, or a later write
//     may be a refund.
//   - A missing write counts for nothing if it got no answer, may be in a batch, or if its store has a blind connection.
//
// Before a check fails, the Watch waits for a repair: at least 65 s and two periods of the slowest timer, or as long as converge-within
// says. A request does not count as compared if it has a write that the baseline does not know, or no effect that the lab can count. A
// single run has these checks only with a fault at a step, a saved schedule, or the baseline of a hunt.
//
// # Second copies
//
// A replica fails its stop if it drops the request in three stops of three, and not without a stop. If the load calls the replicas itself,
// this is only a suspicion. Requests that reach a replica after its signal are not judged, nor those that fail only because two replicas do
// not share their memory. A replica that calls no other service is busy only with a request that lasts 30 ms longer than the engine needs
// for the signal.
//
// # Times and rates
//
//   - A hunt learns the baseline for at least 65 s, and until the project shows nothing new.
//   - Unless converge-within is set, the time limit for a recovery is 30 s, or three times the slowest start. After a cut, it is at least
//     as long as that cut, up to two minutes, because TCP may wait so long before it sends again.
//   - An invariant in `eventually` gets up to four times that limit while lines still leave its output.
//   - A hunt starts the load between two and twelve times a second. A second request runs during the delay of a step, unless the project
//     sets clients: 1.
package watch
