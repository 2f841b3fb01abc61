// Package burst overloads an application for a moment, and sees whether it catches up while the load goes on.
//
// A correct application may refuse or delay requests during an overload. A wrong one stays behind when the overload is over, mostly because
// its own retries have become the load. Huang et al. call this a metastable failure (OSDI 2022). A pause of the load would hide it.
//
// Run has five parts:
//
//  1. Growing waves of requests measure the capacity. It sizes all that follows, so a slow worker gets a small burst.
//  2. The flood brings up to a minute of work within seconds.
//  3. The load goes on at half of the capacity, until the application has caught up, or the trend says that it will not (trend.go).
//  4. The load pauses until the application is at rest. If that never comes, the usual wait for a recovery says what is broken.
//  5. If the application has stayed behind, it gets the same rate again without a flood. The burst is to blame only if it bears that.
//     The waves alone cannot tell, because a token bucket lets them all pass.
//
// The backlog is the open requests, the failures, and what the invariants in `eventually` list. The application has stayed behind if the
// backlog does not fall over two windows of at least 45 s. Without a clear trend, the burst is inconclusive.
//
// If nearly all requests fail, the load goes on for 330 s, which outlasts a ban of five minutes. A ban that ends in the three minutes after
// that is blamed, unless the load prints 429. A limiter may refuse single requests for three minutes more. A load that still fails then is
// a suspicion, because the burst may have used up a quota or a stock. It fails the run only if it gets a status 5xx, or ends with a timeout
// or a broken connection, as with a leaked pool.
//
// The history of a run lacks the requests of a burst. The result only counts them.
package burst
