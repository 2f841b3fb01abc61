package linearizability

import (
	"bufio"
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"raftlab/internal/history/memory"
	"raftlab/internal/text/plaintext"
	"raftlab/linearizability/internal/source"
)

// formatVersion increases when a field is added, removed or changes its meaning. The reader refuses unknown fields, because
// a misspelt field would change the history. Version 2 of the format added the fields version and no_effect to returns.
// Version 3 added the field once to invokes, and attempts to returns. The optional fields exchange and marks needed no version, because
// no checker of a history reads them, and a new header would change the digest of every history.
const (
	formatVersion       = 3
	formatVersionOldest = 1
)

// lineBytesMax limits the length of one line of a history. A value may have 1 MiB, and JSON may need six bytes for each
// byte of the value.
const lineBytesMax = 16 << 20

// ErrHistory means that the content of a history is invalid.
var ErrHistory = errors.New("linearizability: history cannot be read")

// These are the lines of a history. A call and its return have separate lines, so that the recorder can write the call before
// the client sends it.
type (
	headerLine struct {
		Type    string `json:"type"` // "history"
		Version int    `json:"version"`
		Header
	}
	invokeLine struct {
		Type      string `json:"type"` // "invoke"
		Operation        // Return and Result are empty
	}
	returnLine struct {
		Type    string        `json:"type"` // "return"
		ID      int64         `json:"id"`
		Process int           `json:"process"`
		Return  time.Duration `json:"return_ns"`
		Result
	}
)

// Read reads a history that a Recorder wrote, even if the Recorder was killed. A call without a return has the outcome
// Unknown. Read ignores an incomplete last line, and describes it in History.Torn. If any other line is invalid, Read
// returns an error. An editor may have changed the encoding, and may have added empty lines. jq may have indented the records.
func Read(r io.Reader) (History, error) {
	p := reader{byID: map[int64]int{}, quick: quickLine{names: map[string]string{}}, size: sizeOf(r)}
	br, err := decoded(bufio.NewReaderSize(r, 64<<10))
	if err != nil {
		return History{}, fmt.Errorf("%w: %w", ErrHistory, err)
	}
	for {
		line, whole, err := readLine(br)
		if err != nil {
			return History{}, fmt.Errorf("%w: line %d: %w", ErrHistory, p.line+1, err)
		}
		if line == nil {
			break
		}
		p.line, p.bytes = p.line+1, p.bytes+int64(len(line))+1
		line = bytes.Trim(line, " \t\r,[]")
		isComment := bytes.HasPrefix(line, []byte("#")) || bytes.HasPrefix(line, []byte("//"))
		if isComment && bytes.ContainsAny(line, "{\r") {
			return History{}, fmt.Errorf("%w: line %d: the comment may hide a record; delete it, or make it a record again", ErrHistory, p.line)
		}
		if len(line) == 0 || isComment {
			continue // an editor or a script added it; each record is an object in braces
		}
		if string(line) == "{" {
			line, whole, err = p.readIndented(br)
		}
		if err == nil {
			err = p.takeAll(line)
		}
		if err != nil && !whole && !json.Valid(line) && p.begun {
			// Only the last line can be incomplete. An incomplete line has no closing brace, so it is not valid JSON.
			p.history.Torn = fmt.Sprintf("line %d is cut off after %d bytes and was dropped", p.line, len(line))
			break
		}
		if err != nil {
			return History{}, fmt.Errorf("%w: line %d: %w", ErrHistory, p.line, err)
		}
	}
	if !p.begun {
		return History{}, fmt.Errorf("%w: the file is empty", ErrHistory)
	}
	for i := range p.history.Operations {
		if op := &p.history.Operations[i]; op.Outcome == "" {
			op.Outcome = Unknown
		}
	}
	return p.history, nil
}

// decoded returns the text as UTF-8. A history in UTF-8 is read line by line, and any other one as a whole.
func decoded(br *bufio.Reader) (*bufio.Reader, error) {
	start, _ := br.Peek(2) // a shorter file is an error that Read reports
	switch string(start) {
	default:
		return br, nil
	case "\xef\xbb", "\xff\xfe", "\xfe\xff", "\x1f\x8b": // the byte order marks, and gzip
	}
	data, err := io.ReadAll(br)
	if err != nil {
		return nil, err
	}
	text, err := plaintext.Decode(data)
	return bufio.NewReader(strings.NewReader(text)), err
}

// readLine returns the next line without its newline. whole reports whether the line had a newline. At the end of the file,
// line is nil. The line is valid until the next call.
func readLine(br *bufio.Reader) (line []byte, whole bool, err error) {
	for {
		part, err := br.ReadSlice('\n')
		if line == nil && err == nil {
			return part[:len(part)-1], true, nil
		}
		line = append(line, part...)
		switch {
		case len(line) > lineBytesMax:
			return nil, false, fmt.Errorf("longer than %d bytes", lineBytesMax)
		case err == nil:
			return line[:len(line)-1], true, nil
		case errors.Is(err, io.EOF):
			return line, false, nil // line is nil at the end of the file
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, false, err
		}
	}
}

// readIndented reads the lines of a record after its opening brace, and returns it as one line. whole is false if the file ends first.
func (p *reader) readIndented(br *bufio.Reader) (record []byte, whole bool, err error) {
	record = []byte("{")
	for open := 1; open > 0; {
		line, _, err := readLine(br)
		if line == nil {
			return record, false, err
		}
		p.line++
		p.bytes += int64(len(line)) + 1

		line = bytes.TrimSpace(line)
		record = append(record, line...)
		if bytes.HasPrefix(line, []byte("}")) {
			open--
		}
		if bytes.HasSuffix(line, []byte("{")) {
			open++
		}
	}
	return bytes.TrimRight(record, ",]"), true, nil
}

// takeAll takes a line. The first one has all records if the history has become an array without spaces.
func (p *reader) takeAll(line []byte) error {
	var records []json.RawMessage
	if p.begun || json.Unmarshal(fmt.Appendf(nil, "[%s]", line), &records) != nil {
		return p.take(line)
	}
	for _, record := range records {
		if err := p.take(record); err != nil {
			return err
		}
	}
	return nil
}

type reader struct {
	history     History
	line        int
	begun       bool          // the header was read
	byID        map[int64]int // index into history.Operations, unless it is the id minus one
	last        time.Duration // timestamp of the previous line
	quick       quickLine
	bytes, size int64 // of the lines so far, and of the whole text if that is known
}

func sizeOf(r io.Reader) int64 {
	switch r := r.(type) {
	case *strings.Reader:
		return int64(r.Len())
	case *os.File:
		if info, err := r.Stat(); err == nil {
			return info.Size()
		}
	}
	return 0
}

// find returns the index of an operation.
func (p *reader) find(id int64) (int, bool) {
	if ops := p.history.Operations; id > 0 && id <= int64(len(ops)) && ops[id-1].ID == id {
		return int(id - 1), true
	}
	i, ok := p.byID[id]
	return i, ok
}

// sampleOperations is the number of operations after which their mean length shows how many a text has.
const sampleOperations = 10_000

// grow makes room for the operations in the rest of the text, because growing step by step would take twice the memory.
func (p *reader) grow() error {
	ops := p.history.Operations
	if len(ops) < cap(ops) || len(ops) < sampleOperations {
		return nil
	}
	more := max(int(float64(len(ops))*float64(p.size-p.bytes)/float64(p.bytes)*1.05), len(ops)/4)
	if err := memory.Room(int64(len(ops)+more) * operationBytes); err != nil {
		return err
	}
	p.history.Operations = append(make([]Operation, 0, len(ops)+more), ops...)
	return nil
}

func (p *reader) take(line []byte) error {
	if err := source.CheckEscapes(line); err != nil {
		return err
	}
	switch op, kind := p.quick.read(line); {
	case kind == "invoke" && p.begun:
		return p.called(op)
	case kind == "return" && p.begun:
		return p.returned(op)
	}
	var kind struct {
		Type string `json:"type"`
	}
	if !utf8.Valid(line) { // the decoder of JSON would replace the bytes, so that different values become equal
		return errors.New("it is not valid UTF-8; save the text as UTF-8")
	}
	if err := json.Unmarshal(line, &kind); err != nil {
		return fmt.Errorf("not a JSON record: %w", err)
	}
	if p.begun == (kind.Type == "history") {
		return fmt.Errorf(`type %q: the first line needs the type "history", and each later line "invoke" or "return"`, kind.Type)
	}
	switch strings.ToLower(kind.Type) {
	case "history":
		return p.takeHeader(line)
	case "invoke":
		return p.takeInvoke(line)
	case "return":
		return p.takeReturn(line)
	default:
		return fmt.Errorf(`type %q is none of "history", "invoke" and "return"`, kind.Type)
	}
}

func (p *reader) takeHeader(line []byte) error {
	// Check the version of the format before the other fields, because a later version may have unknown fields.
	var v struct {
		Version int `json:"version"`
	}
	if err := json.Unmarshal(line, &v); err != nil {
		return fmt.Errorf("header: %w", err)
	}
	if v.Version < formatVersionOldest || v.Version > formatVersion {
		return fmt.Errorf("the history has format version %d, but this program reads only versions %d to %d", v.Version, formatVersionOldest, formatVersion)
	}
	var h headerLine
	if err := decode(line, &h); err != nil {
		return err
	}
	p.history.Header, p.begun = h.Header, true
	return nil
}

func (p *reader) takeInvoke(line []byte) error {
	var l invokeLine
	if err := decode(line, &l); err != nil {
		return err
	}
	return p.called(l.Operation)
}

func (p *reader) called(l Operation) error {
	if l.Return != 0 || l.Result != (Result{}) {
		return errors.New("a call cannot have a result")
	}
	if err := l.validCall(); err != nil {
		return err
	}
	if at, ok := p.find(l.ID); ok {
		return fmt.Errorf("operation %d is called a second time (first at %v)", l.ID, p.history.Operations[at].Call)
	}
	if err := p.advance(l.Call); err != nil {
		return err
	}
	if err := p.grow(); err != nil {
		return err
	}
	if at := len(p.history.Operations); l.ID != int64(at+1) {
		p.byID[l.ID] = at
	}
	p.history.Operations = append(p.history.Operations, l)
	return nil
}

func (p *reader) takeReturn(line []byte) error {
	var l returnLine
	if err := decode(line, &l); err != nil {
		return err
	}
	return p.returned(l.operation())
}

func (l returnLine) operation() Operation {
	return Operation{ID: l.ID, Process: l.Process, Return: l.Return, Result: l.Result}
}

func (p *reader) returned(l Operation) error {
	i, ok := p.find(l.ID)
	if !ok {
		return fmt.Errorf("operation %d returns but was never called", l.ID)
	}
	op := &p.history.Operations[i]
	if op.Outcome != "" {
		return fmt.Errorf("operation %d returns a second time", l.ID)
	}
	if op.Process != l.Process {
		return fmt.Errorf("operation %d was called by process %d and returns to process %d", l.ID, op.Process, l.Process)
	}
	if err := l.Result.valid(); err != nil {
		return fmt.Errorf("operation %d: %w", l.ID, err)
	}
	if err := p.advance(l.Return); err != nil {
		return err
	}
	op.Return, op.Result = l.Return, l.Result
	if op.Marks == (Marks{}) {
		op.Marks = formerMarks(op.Error)
	}
	return nil
}

// formerMarks converts a result of fc7734f1 or earlier, whose clients wrote their marks only into the error.
func formerMarks(text string) Marks {
	return Marks{
		Provoked: strings.HasPrefix(text, "provoked by the client: "),
		AnyNode:  strings.HasPrefix(text, "the client knows all nodes: "),
		NoReply:  strings.Contains(text, "no complete reply"),
		Handover: strings.Contains(text, `"error":"transferring"`),
	}
}

func (p *reader) advance(at time.Duration) error {
	if at <= 0 {
		return fmt.Errorf("the time is %d ns, but must be above 0", at)
	}
	if at < p.last {
		return fmt.Errorf("time goes backwards, from %d to %d ns", p.last, at)
	}
	p.last = at
	return nil
}

func decode(line []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return fmt.Errorf("not a record of this format: %w", err)
	}

	// json.Unmarshal in take has already refused trailing data. But package json keeps the last of two equal fields, in any letter case.
	err := jsonv2.Unmarshal(line, into, json.DefaultOptionsV1(), json.ReportErrorsWithLegacySemantics(false), jsontext.AllowDuplicateNames(false))
	repeated, found := errors.AsType[*jsontext.SyntacticError](err)
	if found {
		return fmt.Errorf("the field %s occurs twice, as if two records had become one", repeated.JSONPointer.LastToken())
	}
	return err
}
