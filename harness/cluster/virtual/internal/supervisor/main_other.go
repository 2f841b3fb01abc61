//go:build !(linux && amd64)

package supervisor

import (
	"fmt"
	"runtime"
)

var errPlatform = fmt.Errorf("virtual time runs images only on linux/amd64, and this is %s/%s; use containers",
	runtime.GOOS, runtime.GOARCH)
