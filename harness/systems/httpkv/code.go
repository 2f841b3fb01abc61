package httpkv

import (
	"net/http"
	"slices"
	"strconv"

	"raftlab/internal/harness/grpc"
)

// code is the status of a reply: that of HTTP, or a code of gRPC above firstOfGRPC. This file has all that the adapter concludes from one.
type code int

const firstOfGRPC code = 1000

func codeOf(c grpc.Code) code { return firstOfGRPC + code(c) }

// parseCode reads a word such as 404 or NOT_FOUND.
func parseCode(word string) (_ code, isValid bool) {
	if named, exists := grpc.CodeNamed(word); exists {
		return codeOf(named), true
	}
	number, err := strconv.Atoi(word)
	return code(number), err == nil && len(word) == 3 && number >= 200 && number < 600
}

func (c code) String() string {
	if c.isGRPC() {
		return grpc.Code(c - firstOfGRPC).String()
	}
	return strconv.Itoa(int(c))
}

func (c code) isGRPC() bool { return c >= firstOfGRPC }

func (c code) isAnyOf(codes ...grpc.Code) bool {
	return c.isGRPC() && slices.Contains(codes, grpc.Code(c-firstOfGRPC))
}

// isPositive reports whether the code is a 2xx, or OK. The body may still be a refusal.
func (c code) isPositive() bool { return c < 300 || c.isAnyOf(grpc.OK) }

func (c code) isRedirect() bool { return c >= 300 && c < 400 }

func (c code) isNotFound() bool { return c == http.StatusNotFound || c.isAnyOf(grpc.NotFound) }

func (c code) isUnsupported() bool {
	return c == http.StatusMethodNotAllowed || c == http.StatusNotImplemented || c.isAnyOf(grpc.Unimplemented)
}

// isAboutRequest reports whether an error may be the answer to the request, such as a missing key. UNKNOWN is the code of any error to
// which a gRPC handler has given none.
func (c code) isAboutRequest() bool {
	return c >= 400 && c < 500 ||
		c.isAnyOf(grpc.Unknown, grpc.InvalidArgument, grpc.NotFound, grpc.AlreadyExists, grpc.FailedPrecondition, grpc.Aborted, grpc.OutOfRange)
}

// isAboutServer reports whether the node has failed to serve the request.
func (c code) isAboutServer() bool {
	return c >= 500 && !c.isGRPC() || c.isAnyOf(grpc.Unavailable, grpc.Internal, grpc.DeadlineExceeded)
}

// isWrongRequest reports whether no wait will change the reply.
func (c code) isWrongRequest() bool {
	ofHTTP := []code{
		http.StatusBadRequest, http.StatusUnauthorized, http.StatusNotFound, http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity,
	}
	return slices.Contains(ofHTTP, c) || c.isUnsupported() || c.isAnyOf(grpc.InvalidArgument, grpc.Unauthenticated)
}

// emptyBody returns the body of a positive reply that says nothing more.
func (c code) emptyBody() string {
	if c.isGRPC() {
		return "{}"
	}
	return ""
}
