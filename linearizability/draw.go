package linearizability

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"html"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// drawnMax is the highest number of operations in a drawing. Browsers are too slow for larger drawings.
const drawnMax = 2000

// ErrNotDrawn means that Draw cannot draw this history. Errors of the writer do not wrap ErrNotDrawn.
var ErrNotDrawn = errors.New("linearizability: not drawn")

// Window is a period to show below the operations, such as a fault. From and To are times since the start of the history. For an
// event without duration, To is zero.
type Window struct {
	Name   string
	Detail string
	From   time.Duration
	To     time.Duration
}

// Draw writes an HTML page with the operations on one key. Each process has a row, and the faults are below the rows. The page
// shows the longest orders that porcupine found, and the first operation that does not fit. For a key with the verdict
// Pass, it shows a complete order.
func Draw(ctx context.Context, w io.Writer, ops []Operation, key string, windows []Window, options Options) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w: key %q: porcupine panicked: %v", ErrNotDrawn, key, p)
		}
	}()
	if err := options.Validate(); err != nil {
		return err
	}
	if err := registerHistory(ops); err != nil {
		return fmt.Errorf("%w: the history is invalid: %w", ErrNotDrawn, err)
	}
	options = options.withDefaults()
	ctx, cancel := context.WithTimeoutCause(ctx, options.KeyTimeout,
		fmt.Errorf("time limit of %v reached", options.KeyTimeout))
	defer cancel()

	var mine []Operation
	for _, list := range ByKey(ops) {
		if list[0].Key == key {
			mine = list
		}
	}
	numberRows(mine)
	h := newKeyHistory(key, mine)
	switch {
	case len(h.search) == 0:
		return fmt.Errorf("%w: key %q has no operations to order", ErrNotDrawn, key)
	case len(h.search) > drawnMax:
		return fmt.Errorf("%w: key %q has %d operations, more than the %d that a browser shows well", ErrNotDrawn, key, len(h.search), drawnMax)
	}
	s := porcupineRun{model: newRegister(h.absent).model(h.absent), entriesMax: entryBudget(options.shareBytes(), len(h.search))}
	_, info, err := s.run(ctx, h.search, true)
	if err != nil {
		return fmt.Errorf("%w: key %q: %w", ErrNotDrawn, key, err)
	}
	info.AddAnnotations(annotations(h, windows))
	model := newRegister(h.absent).model(h.absent) // without the limits of the search, because Visualize repeats every step (see etcd #21863)
	model.DescribeOperation = func(input, _ any) string { return describeStep(input.(*step)) }
	// The descriptions of states must be escaped, because they contain data from the store, and porcupine's page treats
	// them as HTML.
	model.DescribeState = func(state any) string { return html.EscapeString(state.(*content).String()) }
	model.DescribeOperationMetadata = func(m any) string { return html.EscapeString(describe(m.(*Operation))) }
	return porcupine.Visualize(model, info, w)
}

// numberRows numbers the processes 0, 1, 2 and so on, because porcupine draws a row for every number up to the highest. A history
// has many processes, because each operation of unknown outcome ends its process.
func numberRows(ops []Operation) {
	var processes []int
	for _, op := range ops {
		processes = append(processes, op.Process)
	}
	slices.Sort(processes)
	processes = slices.Compact(processes)
	for i := range ops {
		ops[i].Process, _ = slices.BinarySearch(processes, ops[i].Process)
	}
}

// DrawFile writes the drawing to dir/linear-<key>.html and returns the path. If DrawFile returns an error, it leaves no
// file.
func DrawFile(ctx context.Context, dir string, ops []Operation, key string, windows []Window, options Options) (string, error) {
	path := filepath.Join(dir, DrawingName(key))
	f, err := os.Create(path)
	if err != nil {
		return "", fmt.Errorf("linearizability: create drawing: %w", err)
	}
	err = errors.Join(Draw(ctx, f, ops, key, windows, options), f.Close())
	if err != nil {
		return "", errors.Join(err, os.Remove(path))
	}
	return path, nil
}

// DrawingName returns the file name for the drawing of a key. Different keys have different names. The name needs no escaping in a URL.
func DrawingName(key string) string {
	const most = 80
	var b strings.Builder
	for i := range len(key) {
		switch c := key[i]; {
		case 'a' <= c && c <= 'z', '0' <= c && c <= '9', c == '-', c == '_', c == '.':
			b.WriteByte(c)
		default: // escapes capital letters too, because some file systems ignore case
			fmt.Fprintf(&b, "~%02x", c)
		}
	}
	name := b.String()
	if len(name) > most {
		sum := fnv.New64a()
		sum.Write([]byte(key))
		name = fmt.Sprintf("%s~~%016x", name[:most], sum.Sum64())
	}
	return "linear-" + name + ".html"
}

// annotations returns the windows and the operations that are not part of the order: failed ones, and reads without a result.
func annotations(h *keyHistory, windows []Window) []porcupine.Annotation {
	var list []porcupine.Annotation
	for _, w := range windows {
		list = append(list, porcupine.Annotation{
			Tag: "faults", Start: int64(w.From), End: int64(max(w.From, w.To)),
			Description: w.Name, Details: w.Detail, BackgroundColor: "#f4c7c3",
		})
	}
	end := infinity(h.all)
	for i := range h.all {
		op := &h.all[i]
		unknownRead := isUnknown(*op) && op.Kind == Get
		if op.Outcome != Failed && !unknownRead {
			continue
		}
		to := cmp.Or(op.Return, end)
		text := op.Name() + " failed"
		if unknownRead {
			text = op.Name() + " without an answer"
		}
		list = append(list, porcupine.Annotation{
			ClientId: op.Process, Start: int64(op.Call), End: int64(to),
			Description: text, Details: describe(op), BackgroundColor: "#e0e0e0",
		})
	}
	return list
}

// describe returns the tooltip of an operation.
func describe(op *Operation) string {
	text := fmt.Sprintf("client %d at %s", op.Client, op.Node)
	for _, part := range []struct{ name, value string }{
		{"phase", op.Phase}, {"served by", op.ServedBy}, {"error", op.Error},
	} {
		if part.value != "" {
			text += ", " + part.name + " " + part.value
		}
	}
	if op.Index != 0 {
		text += fmt.Sprintf(", index %d term %d", op.Index, op.Term)
	}
	return text
}
