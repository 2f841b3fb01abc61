package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"strings"
	"syscall"

	"github.com/moby/moby/client"
)

// unavailable is ErrUnavailable with its cause. It is also fs.ErrPermission if the user may not open a socket, or syscall.ECONNREFUSED if
// no engine runs.
type unavailable struct {
	tried []string

	denied, remote, slow bool
	answered             bool // with an error, such as one about the version of the API
}

func (u *unavailable) add(at endpoint, err error) {
	u.tried = append(u.tried, fmt.Sprintf("%s: %s", at.name, reason(err)))
	u.slow = u.slow || errors.Is(err, context.DeadlineExceeded)

	switch {
	case !strings.HasPrefix(at.host, "unix://"):
		u.remote = true
	case strings.Contains(err.Error(), "permission denied"): // doRequest of the client keeps only these words of the cause
		u.denied = true
	case !client.IsErrConnectionFailed(err):
		u.answered = true
	}
}

func (u *unavailable) Error() string {
	advice := "start Docker"
	if u.denied {
		advice = "add yourself to the socket's group (usually docker) and log in again"
	} else if u.remote {
		advice = "check that `docker version` can reach this daemon"
	}
	if runtime.GOOS == "linux" {
		advice += ", or run the nodes as local processes"
	}
	return fmt.Sprintf("docker: %v (tried %s); %s", ErrUnavailable, strings.Join(u.tried, "; "), advice)
}

func (u *unavailable) Unwrap() []error {
	switch {
	case u.denied:
		return []error{ErrUnavailable, fs.ErrPermission}
	case u.remote || u.slow || u.answered:
		return []error{ErrUnavailable}
	}
	return []error{ErrUnavailable, syscall.ECONNREFUSED}
}
