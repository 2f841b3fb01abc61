package panics

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/text/stacks"
)

// This file says what an error is about. It knows whole words, and the names of types, whose parts begin with capitals. So "electionTimeout"
// and "baseOffset" are about nothing. Words only explain: the judge needs a fault to excuse a report.

// words matches whole words in any case. An underscore parts two words.
func words(alternatives string) string {
	return `(?:^|[^\pL\pN])(?i:` + alternatives + `)(?:$|[^\pL\pN])`
}

// types matches names such as SocketTimeoutException that contain one of the parts.
func types(parts string) string { return `\b(?:[A-Z]\w*)?(?:` + parts + `)(?:[A-Z]\w*)?\b` }

var (
	ofNetwork = regexp.MustCompile(
		words(`time(d ?)?outs?|(re|dis)?connect(s|ed|ing|ions?)?|sockets?|broken[ _]pipe|\w+[ _]unreachable|unavailable|cancel(l?ed|lation)?|deadline`) +
			`|` + types(`Connect(ion)?|Disconnect(ed)?|Socket|BrokenPipe|(Host|Network)Unreachable|Unavailable|Cancel(l?ed|lation)|DeadlineExceeded`) +
			`|` + types(`TimedOut|Timeout(Error|Exception)|(Read|Write|Pool)Timeout`) + `|\bE(CONN[A-Z]+|TIMEDOUT)\b`)

	// ofLoss matches the further errors with which a thread learns that its peer has gone.
	ofLoss = regexp.MustCompile(
		words(`EOF|no route|lookup address|gaierror|getaddrinfo|no such host|server misbehaving|name resolution`) +
			`|` + words(`(channel|stream) (is |was )?closed|closed (channel|stream)`) +
			`|` + types(`EOF|UnexpectedEof|ClosedChannel|ChannelClosed|NoRouteToHost|UnknownHost|UnresolvedAddress|IncompleteRead`) +
			`|Elapsed\(\(\)\)|value: (Channel)?Closed\b`)

	// ofShutdown matches those with which it learns that its own process ends.
	ofShutdown = regexp.MustCompile(words(`interrupted|shut(ting )? ?down`) + `|` + types(`Interrupted|KeyboardInterrupt|RejectedExecution`))

	// defect matches the errors that are bugs, whichever words their messages contain.
	defect = regexp.MustCompile(`(?i)assert|NullPointer|out ?of ?bounds|unreachable code|\b(Attribute|Key|Index|Name|Type)Error`)

	sourceFile = regexp.MustCompile(`\S+\.rs:\d+`)
)

// OfNetwork reports whether a line names an error that a partition or a dead peer causes in a correct program.
func OfNetwork(line string) bool { return ofNetwork.MatchString(line) }

// isOfPeer reports whether an error looks like that of a lost peer or of a graceful shutdown, and names no defect.
func isOfPeer(text string) bool {
	return !defect.MatchString(text) && (OfNetwork(text) || ofLoss.MatchString(text) || ofShutdown.MatchString(text))
}

// classify sets OfPeer and OfMain. In Python, the exception that has ended the thread decides. Java has checked exceptions, which a thread
// must wrap to pass them on, so there the deepest cause decides. A defect anywhere among the causes is a bug.
func (r *Report) classify(e stacks.Exception) {
	deciding := sourceFile.ReplaceAllString(r.Message, "")
	hasDefect := defect.MatchString(deciding)
	isOfJava := strings.Contains(r.First, `Exception in thread "`)

	for cause := e.Cause; cause != nil; cause = cause.Cause {
		hasDefect = hasDefect || slices.ContainsFunc(ended(*cause), func(e stacks.Exception) bool { return defect.MatchString(e.Text) })
		if isOfJava {
			deciding = cause.Text
		}
	}

	r.OfPeer = !hasDefect && isOfPeer(deciding)
	r.OfMain = !hasDefect && strings.Contains(r.First, `Exception in thread "main" `)
}

var (
	// panicField has the value of a field that is named panic, with its quotes.
	panicField = regexp.MustCompile(`(?:"panic":\s*|\bpanic=)("(?:[^"\\]|\\.)*"|[^\s,}]*)`)
	emptyValue = regexp.MustCompile(`^"?(false|0|null|<?nil>?|)"?$`)
	errorLevel = regexp.MustCompile(`\b(ERROR|ERRO?|FATAL|PANIC|CRIT(ICAL)?)\b|^[EF]\d{4} \d|(?i:\b(level|lvl)\W{1,3}(error|fatal|d?panic|crit))`)
	stack      = regexp.MustCompile(Stack + `|\.go:\d+\\n`)
)

// isSetting reports whether a field that is named panic has a setting, as in panic=abort. A logger reports a recovered panic as an error,
// or with a stack, or with a message of several words, or calls it recovered.
func isSetting(line string) bool {
	value := panicField.FindStringSubmatch(line)[1]
	hasMessage := strings.ContainsAny(value, " {") || strings.Contains(line, "runtime error") || strings.Contains(strings.ToLower(line), "recovered")
	isError := errorLevel.MatchString(line) || stack.MatchString(line)
	return emptyValue.MatchString(value) || !hasMessage && !isError
}
