package server

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftlab/node/internal/kv"
)

// txnReader reads the JSON of a transaction token by token, so that it can stop at the first element that exceeds a limit. Its decoder
// refuses repeated fields and halves of surrogate pairs, which json.Unmarshal would accept.
type txnReader struct {
	*jsontext.Decoder
	body    []byte
	scratch fields // memory for the result of the method fields
}

func newTxnReader(body []byte) *txnReader {
	return &txnReader{Decoder: jsontext.NewDecoder(bytes.NewBuffer(body)), body: body}
}

// element is the position of a condition or a step, such as then[3]. The zero value stands for the whole body.
type element struct {
	list  string
	index int
}

func (e element) String() string {
	if e.list == "" {
		return "the body"
	}
	return fmt.Sprintf("%s[%d]", e.list, e.index)
}

// explain turns an error of the decoder into a failure.
func (r *txnReader) explain(what element, err error) *failure {
	syntax, isSyntax := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case isSyntax && syntax.Err == jsontext.ErrDuplicateName:
		return badTxn("%s has the field %.64q twice", what, syntax.JSONPointer.LastToken())
	case json.Valid(r.body): // the body is UTF-8, so this is the only other thing that package json accepts and the decoder does not
		return badTxn(`the body has half of a surrogate pair, such as \ud83d, which is no character; send values that are not text in the field base64`)
	case isSyntax:
		return badTxn("the body is not valid JSON: %v, after %d bytes", syntax.Err, syntax.ByteOffset)
	}
	return badTxn("the body is not valid JSON: %v", io.ErrUnexpectedEOF)
}

// delimiter reads one token, and returns its kind.
func (r *txnReader) delimiter(what element) (jsontext.Kind, *failure) {
	token, err := r.ReadToken()
	if err != nil {
		return jsontext.KindInvalid, r.explain(what, err)
	}
	return token.Kind(), nil
}

// value reads a name or a value. The result is a part of the body, so it outlives the next read.
func (r *txnReader) value(what element) (jsontext.Value, *failure) {
	value, err := r.ReadValue()
	if err != nil {
		return nil, r.explain(what, err)
	}
	end := int(r.InputOffset())
	return r.body[end-len(value) : end], nil
}

// object reads an object whose names are among `allowed`. It calls `field` for each name; `field` reads the value.
func (r *txnReader) object(what element, allowed []string, field func(name string) *failure) *failure {
	kind, f := r.delimiter(what)
	switch {
	case f != nil:
		return f
	case kind != jsontext.KindBeginObject:
		return badTxn("%s must be a JSON object", what)
	}

	for r.PeekKind() != jsontext.KindEndObject {
		quoted, f := r.value(what)
		if f != nil {
			return f
		}

		name := unquote(quoted)
		i := slices.IndexFunc(allowed, func(known string) bool { return known == string(name) })
		if i < 0 {
			return badTxn("%s has the unknown field %.64q; valid fields: %s", what, name, strings.Join(allowed, ", "))
		}
		f = field(allowed[i])
		if f != nil {
			return f
		}
	}

	_, f = r.delimiter(what)
	return f
}

// readList reads a list into `to`, which stays nil if the list is null.
func readList[T any](r *txnReader, name string, to *[]T, read func(element) (T, *failure)) *failure {
	kind, f := r.delimiter(element{})
	switch {
	case f != nil, kind == jsontext.KindNull:
		return f
	case kind != jsontext.KindBeginArray:
		return badTxn("%s must be a JSON array", name)
	}

	*to = []T{}
	for r.PeekKind() != jsontext.KindEndArray {
		if len(*to) == kv.TxnStepsMax {
			return badTxn("the list %q has more than %d elements", name, kv.TxnStepsMax)
		}
		next, f := read(element{name, len(*to)})
		if f != nil {
			return f
		}
		*to = append(*to, next)
	}

	_, f = r.delimiter(element{})
	return f
}

// fields reads a condition or a step. The result is valid until the next call. A field that is null counts as missing, because many
// serializers write every field of a type.
func (r *txnReader) fields(what element, allowed []string) (fields, *failure) {
	r.scratch = r.scratch[:0]
	f := r.object(what, allowed, func(name string) *failure {
		value, f := r.value(what)
		if f != nil || value.Kind() == jsontext.KindNull {
			return f
		}

		want := wantedType(name, value.Kind())
		if want != "" {
			return badTxn("%s: the field %q must be %s", what, name, want)
		}
		r.scratch = append(r.scratch, txnField{name, value})
		return nil
	})
	return r.scratch, f
}

// fields are the fields of a condition or a step. Each has passed wantedType.
type fields []txnField

type txnField struct {
	name  string
	value jsontext.Value
}

// get returns nil if the field is missing.
func (all fields) get(name string) jsontext.Value {
	for _, field := range all {
		if field.name == name {
			return field.value
		}
	}
	return nil
}

func (all fields) has(name string) bool    { return all.get(name) != nil }
func (all fields) isTrue(name string) bool { return all.get(name).Kind() == jsontext.KindTrue }

// text returns the content of a string or the digits of a number. It returns nil if the field is missing.
func (all fields) text(name string) []byte { return unquote(all.get(name)) }

// number is text without the quotes of an ETag.
func (all fields) number(name string) string { return strings.Trim(string(all.text(name)), `"`) }

// only returns the one of the names that the fields contain, or an empty string if they contain several or none.
func (all fields) only(names ...string) (found string) {
	for _, field := range all {
		switch {
		case !slices.Contains(names, field.name):
		case found != "":
			return ""
		default:
			found = field.name
		}
	}
	return found
}

// unquote returns the content of a string that the decoder has accepted, and any other value as it is.
func unquote(value jsontext.Value) []byte {
	switch {
	case value.Kind() != jsontext.KindString:
		return value
	case bytes.IndexByte(value, '\\') < 0:
		return value[1 : len(value)-1 : len(value)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, value)
	return text
}
