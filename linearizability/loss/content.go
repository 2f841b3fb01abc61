package loss

import (
	"strings"
	"time"

	"raftlab/linearizability"
)

type operation = linearizability.Operation

func end(op operation) time.Duration { return max(op.Call, op.Return) }

func succeeded(op operation) bool { return op.Outcome == linearizability.OK }

func isRead(op operation) bool { return op.Kind == linearizability.Get }

// Wrote reports whether the operation is an acknowledged change of a register.
func Wrote(op operation) bool {
	return succeeded(op) && (op.Kind == linearizability.Put || op.Kind == linearizability.Delete && !op.NoEffect || op.Swapped)
}

// Content is what a key holds.
type Content struct {
	Value  string
	Exists bool
}

// Found returns what the key held before the operation, if the reply shows that.
func Found(op operation) (c Content, shown bool) {
	switch {
	case op.Swapped:
		return Content{op.Expect, true}, true
	case !succeeded(op) || !isRead(op):
		return c, false
	case op.Got == nil:
		return c, true
	}
	return Content{*op.Got, true}, true
}

// Saw reports whether the operation found this content.
func Saw(op operation, c Content) bool {
	held, shown := Found(op)
	return shown && held == c
}

// Left returns what the key holds after the operation has taken effect.
func Left(op operation) Content {
	if isRead(op) {
		c, _ := Found(op)
		return c
	}
	return Content{op.Value, op.Kind != linearizability.Delete}
}

// Shows reports whether the key held this content at some time during the operation.
func Shows(op operation, c Content) bool { return Saw(op, c) || Wrote(op) && Left(op) == c }

// MayBeStale reports whether the operation is a read, but not one of the final reads that are Settled.
func MayBeStale(op operation) bool { return isRead(op) && op.Phase != linearizability.FinalReads }

func mayDelete(op operation) bool {
	return op.Kind == linearizability.Delete && op.Outcome != linearizability.Failed
}

// IsRefusedWrite reports whether the store has got a write, and the client has reported that it had no effect.
func IsRefusedWrite(op operation) bool {
	return !isRead(op) && op.Outcome == linearizability.Failed && !strings.HasPrefix(op.Error, linearizability.NothingSent)
}
