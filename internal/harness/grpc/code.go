package grpc

import "slices"

// Code is the status of a call: https://grpc.io/docs/guides/status-codes/.
type Code int

const (
	OK Code = iota
	Cancelled
	Unknown
	InvalidArgument
	DeadlineExceeded
	NotFound
	AlreadyExists
	PermissionDenied
	ResourceExhausted
	FailedPrecondition
	Aborted
	OutOfRange
	Unimplemented
	Internal
	Unavailable
	DataLoss
	Unauthenticated
)

// CodeNames has the name of each code at its number.
var CodeNames = []string{
	"OK", "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED",
	"RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS",
	"UNAUTHENTICATED",
}

func (c Code) String() string { return CodeNames[c] }

// CodeNamed returns the code with a name such as NOT_FOUND.
func CodeNamed(name string) (_ Code, exists bool) {
	i := slices.Index(CodeNames, name)
	return Code(i), i >= 0
}

func codeOf(number uint64) Code {
	if number >= uint64(len(CodeNames)) {
		return Unknown
	}
	return Code(number)
}
