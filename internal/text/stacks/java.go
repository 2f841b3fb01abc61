package stacks

import (
	"regexp"
	"strings"
)

const javaCause = "Caused by: "

var (
	// javaFrame matches what Throwable.printStackTrace prints.
	javaFrame = regexp.MustCompile(`^\s+at (?:\S*/)?([\w.$<>]+)\((?:([^:)]+):(\d+))?`)
	// javaHeader matches the first line of an exception.
	javaHeader = regexp.MustCompile(`^Exception in thread |\w\.[\w$]*(Exception|Error|Throwable)(:|$)`)

	javaStandard = regexp.MustCompile(`^(java|javax|jdk|sun|com\.sun|kotlinx?|scala|clojure)\.`)
	// javaDependency matches the usual libraries, because a frame does not name its archive.
	javaDependency = regexp.MustCompile(`^(com\.google\.(common|gson|protobuf)|com\.fasterxml|io\.grpc|io\.netty|org\.apache\.commons|org\.rocksdb)\.`)
	// javaCounter matches the numbers of lambdas and of anonymous classes, which an edit elsewhere can change.
	javaCounter = regexp.MustCompile(`\$\d+`)
)

func isJavaCause(line string) bool { return strings.HasPrefix(line, javaCause) }

// readJava reads an exception with its causes. It leaves out the suppressed ones, which have not ended the thread.
func readJava(_ []string, line string, below []string) (e Exception, found bool) {
	isOfStack := func(line string) bool {
		return javaFrame.MatchString(line) || strings.HasPrefix(line, "\t... ") || isJavaCause(line)
	}
	hasStack := len(below) > 0 && isOfStack(below[0])
	if !hasStack && !javaHeader.MatchString(line) && !isJavaCause(line) {
		return e, false
	}

	below = afterMessage(below, isOfStack, javaHeader.MatchString)
	for _, call := range while(below, javaFrame.MatchString) {
		match := javaFrame.FindStringSubmatch(call)
		name := javaCounter.ReplaceAllString(match[1], "")
		if !javaStandard.MatchString(name) {
			e.Frames = append(e.Frames, Frame{Function: name, Line: lineOf(match[2], match[3]), Dependency: javaDependency.MatchString(name)})
		}
	}

	rest := below[len(while(below, isIndented)):]
	if len(rest) > 0 && isJavaCause(rest[0]) {
		cause, _ := readJava(nil, rest[0], rest[1:])
		cause.Text = strings.TrimPrefix(rest[0], javaCause)
		e.Cause = &cause
	}
	return e, len(below) > 0
}
