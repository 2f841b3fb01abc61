package operator

import (
	"context"
	"regexp"
)

// stoppedRole matches states such as ERROR in braft, Shutdown in openraft, and EXCEPTION or CLOSED in Ratis.
var stoppedRole = regexp.MustCompile(`(?i)error|fatal|fail|exception|shut|stop|halt|clos`)

// HasStopped reports whether a node whose process lives shows that it needs a restart. A node that claims to work must make progress by
// itself. If the store has no status of its own, the result is not known.
func (o Operator) HasStopped(ctx context.Context, node string) (stopped, known bool) {
	status := o.status(ctx, node)
	if status != nil {
		return status.Unready || stoppedRole.MatchString(status.Role), !status.Inferred
	}

	for _, other := range o.statuses(ctx) {
		known = known || !other.Inferred
	}
	return true, known
}
