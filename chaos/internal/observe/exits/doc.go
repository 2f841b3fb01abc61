// Package exits records each end of a node's process, and judges it.
//
// The backend reports the exits, whoever starts the node again. Each fault notes what it gives a node as a reason to end: a Cause. Both
// go into the Record of the run, and Record.Judge is the only function that compares them. The run asks it whether to start a dead node
// again, and the judge asks it for failures and warnings.
//
// # The causes
//
// rules.go has the tables. The lab excuses only what it did itself. A kill or a graceful shutdown by the lab is no failure and no warning.
// These exits are a warning, unless they come by SIGSEGV, SIGILL or SIGFPE:
//
//   - After EIO or ENOSPC, the process may exit until 5 s after the heal. Later it may still exit with that error as its last words,
//     because a store can notice the error of a background write late.
//   - The node may exit at each start while its disk is filled, its files are damaged, or the kernel kills it at its memory limit.
//   - It has not joined the cluster yet, and its last line says that it could not join.
//
// Any other exit fails unless it is declared. It keeps its occasion, which a declaration can name: starting, removal, stop,
// held-sync or old-build, as in "^removal, code 0:". A node that the lab has to kill makes the run UNKNOWN, unless a pattern that begins
// with "^killed: " declares that too.
//
// # Signals from outside
//
// An exit by SIGKILL, SIGTERM, SIGINT or SIGHUP that the lab did not send makes the run UNKNOWN. So does the code 0, or 1 without a
// panic, after such a signal through Docker, or in a pod with a liveness probe. Other backends cannot see a signal that the node has
// handled. In virtual time, the lab sees whether the node has ended itself, as with the code 137, and that fails the run.
//
// # Services
//
// A service of an application, or beside a cluster, needs a declaration for each exit that the lab has not caused (services.go), and for
// each crash in its log (logged.go). The judge leaves out the clean exits and logged crashes that the service shows without faults too.
package exits
