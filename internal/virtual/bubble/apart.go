package bubble

import (
	"fmt"
	"hash/fnv"
	"time"
)

// Apart delays a goroutine of the lab by up to 0.1 ms, if the cluster is a control.Exact. The delay depends only on the name of the goroutine.
//
// Call Apart where several goroutines begin at the same virtual time, and then use the same node or the same counter. Go would order them at
// random, and a seed would not repeat the run.
func Apart(cluster any, name ...any) {
	if _, exact := cluster.(interface{ Fingerprint() string }); exact {
		sum := fnv.New64a()
		fmt.Fprintln(sum, name...)
		time.Sleep(time.Duration(1 + sum.Sum64()%99_991))
	}
}
