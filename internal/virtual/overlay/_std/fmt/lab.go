package fmt

import (
	"io"
	"os"
	"runtime"
)

// labBeginLog reports whether the text goes to the log of the node.
func labBeginLog(w io.Writer) bool {
	isLog := w == io.Writer(os.Stdout) || w == io.Writer(os.Stderr)
	if isLog {
		runtime.LabBeginLog()
	}
	return isLog
}

func labEndLog() { runtime.LabEndLog() }
