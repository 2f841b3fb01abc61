package logs

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
)

// This file reads structured log lines, in JSON or logfmt. Their first words are the same for each message, so the lab looks at the
// message and the error. A line may lack its end.

// The fields of zap, zerolog, slog, logrus, hclog, Logstash and go-kit.
var (
	messageFields = []string{"msg", "message", "@message"}
	errorFields   = []string{"err", "error"}
	levelFields   = []string{"level", "@level", "lvl", "severity"}
	positionField = regexp.MustCompile(`(?i)index|idx|term|commit|applied|snapshot|match|next`)

	field = regexp.MustCompile(`(?:"([\w@.-]+)"\s*:\s*|(?:^|\s)([\w@.-]+)=)("(?:[^"\\]|\\.)*"?|[^\s,{}\[]*)`)
)

// skippedFields stands in a long structured line for the fields before its message.
const skippedFields = "… msg="

// fieldsOf returns the first value of each field. It is empty unless the line has a message.
func fieldsOf(line string) map[string]string {
	mayHaveMessage := strings.Contains(line, "msg") || strings.Contains(line, "message") // package regexp is too slow for each line
	if !mayHaveMessage {
		return nil
	}
	if _, message, isShortened := strings.Cut(line, skippedFields); isShortened {
		line = "msg=" + message
	}

	fields := map[string]string{}
	for _, match := range field.FindAllStringSubmatch(line, -1) {
		name := match[1] + match[2]
		if fields[name] == "" {
			fields[name] = unquoted(match[3])
		}
	}

	// In plain text, such as "bad msg=7 from n2", a single field is a part of the sentence.
	isStructured := strings.HasPrefix(line, "msg=") || strings.HasPrefix(line, "{") || len(valuesOf(fields, levelFields)) > 0
	if !isStructured || len(valuesOf(fields, messageFields)) == 0 {
		return nil
	}
	return fields
}

func unquoted(value string) string {
	var text string
	if json.Unmarshal([]byte(value), &text) != nil {
		return strings.Trim(value, `"`)
	}
	return text
}

func valuesOf(fields map[string]string, names []string) (values []string) {
	for _, name := range names {
		if fields[name] != "" {
			values = append(values, fields[name])
		}
	}
	return values
}

// messageOf returns the message and the error of a structured line, and any other line as it is.
func messageOf(line string) string {
	fields := fieldsOf(line)
	if fields == nil {
		return line
	}
	return strings.Join(valuesOf(fields, slices.Concat(messageFields, errorFields)), ": ")
}

// Readable is like Quote, but reduces a structured line to its level, message and error, and its positions in the Raft log.
func Readable(line string) string {
	fields := fieldsOf(line)
	text := messageOf(line)
	if level := valuesOf(fields, levelFields); len(level) > 0 {
		text = strings.ToUpper(level[0]) + " " + text
	}

	for _, name := range slices.Sorted(maps.Keys(fields)) {
		_, err := strconv.ParseUint(fields[name], 10, 64)
		if err == nil && positionField.MatchString(name) {
			text += " " + name + "=" + fields[name]
		}
	}
	return Quote(text)
}

// QuoteReason is like Quote, but keeps the message of a long structured line, wherever in the line it is.
func QuoteReason(line string) string {
	const headMax = fault.QuotedMax / 2

	quoted := Quote(line)
	message := messageOf(line)
	if fieldsOf(line) == nil || messageOf(quoted) == message {
		return quoted
	}

	head := strings.TrimSuffix(humanize.Shorten(quoted, headMax), "…")
	return head + skippedFields + strconv.Quote(Quote(message))
}
