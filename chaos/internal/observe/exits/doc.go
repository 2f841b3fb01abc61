// Package exits records each end of a node's process, and judges it.
//
// The backend reports the exits, whoever starts the node again. Each fault notes what it gives a node as a reason to end: a Cause. Both
// go into the Record of the run, and Record.Judge is the only function that compares them. The run asks it whether to start a dead node
// again, and package verdict asks it for failures and warnings.
//
// # The causes
//
// rules.go has the table. A kill or a graceful shutdown by the lab is no failure and no warning. An exit with any other cause is a
// warning, and so is the lab's kill of a node that hangs after a disk fault or a stop signal. Some causes hit one process, and excuse
// only its exit:
//
//   - After EIO or ENOSPC, it may exit in any way until 5 s after the heal. Later it may still exit with a code of its own, because a
//     store can notice the error of a background write late.
//   - After an fsync that has hung, or could take a second, it may exit until 5 s after the heal.
//   - After a stop signal, it may exit with any code, but not by SIGSEGV, SIGILL or SIGFPE.
//
// Other causes outlast a restart, so the node may exit at each start while they are in force:
//
//   - It has damaged files, is an old build that refuses newer data, or is killed at its memory limit.
//   - Its disk is filled. Afterwards it may exit once more, as after a disk error.
//   - It was removed. It may exit until it is a member again, and once more in the next 5 s, but not by a segmentation fault. If it has
//     not exited by then, it may later exit once with code 0, because it may apply its removal late.
//   - The load has not begun.
//   - It has not joined the cluster yet, and its last line says that it could not join.
//
// # Signals from outside
//
// An exit by SIGKILL, SIGTERM, SIGINT or SIGHUP that the lab did not send makes the run UNKNOWN. So does the code 0, or 1 without a
// panic, after such a signal through Docker, or in a pod with a liveness probe. Other backends cannot see a signal that the node has
// handled. In virtual time, the lab sees whether the node has ended itself, as with the code 137, and that fails the run.
package exits
