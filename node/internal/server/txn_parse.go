package server

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// txnReader reads the body of a transaction token by token. It therefore notices fields that are given twice, which json.Unmarshal
// ignores, and stops at the first element that exceeds a limit.
type txnReader struct{ tokenReader }

type tokenReader interface {
	Token() (json.Token, error)
	More() bool
}

func badTxn(format string, args ...any) *failure {
	return refuse(http.StatusBadRequest, "bad_transaction", format, args...)
}

func parseTxn(body []byte) (*kv.Txn, *failure) {
	body = withoutMark(body)
	if wrong := wrongEncoding(body); wrong != "" {
		return nil, badTxn("the body is %s", wrong)
	}
	if hasHalfPair(body) {
		return nil, badTxn(`the body has half of a surrogate pair, such as \ud83d, which is no character; send values that are not text in the field base64`)
	}
	r := txnReader{&tokens{body}}
	if !json.Valid(body) { // a Decoder says what is wrong
		d := json.NewDecoder(bytes.NewReader(body))
		d.UseNumber()
		r = txnReader{d}
	}
	t := &kv.Txn{}
	f := r.object("the body", func(name string) *failure {
		switch name {
		case "if":
			return readList(r, name, &t.If, r.condition)
		case "then":
			return readList(r, name, &t.Then, r.step)
		case "else":
			return readList(r, name, &t.Else, r.step)
		}
		return badTxn("the body has the unknown field %.64q; it may have: if, then, else", name)
	})
	if f != nil {
		return nil, f
	}
	if _, err := r.Token(); err != io.EOF {
		return nil, badTxn("more data follows the transaction in the body")
	}
	if len(t.Then)+len(t.Else) == 0 && len(t.If) == 0 {
		return nil, badTxn(`the transaction is empty; an example is {"then":[{"put":"a","value":"1"}]}`)
	}
	if err := t.Valid(); err != nil {
		return nil, badTxn("%s", strings.TrimPrefix(err.Error(), kv.ErrMalformed.Error()+": "))
	}
	return t, nil
}

// hasHalfPair reports whether the JSON has half of a surrogate pair. Package encoding/json would replace it with U+FFFD.
func hasHalfPair(body []byte) bool {
	for i := 0; i+5 < len(body); i++ {
		if body[i] != '\\' {
			continue
		}
		first := escaped(body[i:])
		switch {
		case first < 0:
			i++ // the escaped character can be a backslash
		case !utf16.IsSurrogate(first):
			i += 5
		case utf16.DecodeRune(first, escaped(body[i+6:])) == utf8.RuneError:
			return true
		default:
			i += 11
		}
	}
	return false
}

// escaped returns the number in an escape such as \u00e9 at the start of b, or -1.
func escaped(b []byte) rune {
	if len(b) < 6 || b[0] != '\\' || b[1] != 'u' {
		return -1
	}
	n, err := strconv.ParseUint(string(b[2:6]), 16, 16)
	if err != nil {
		return -1
	}
	return rune(n)
}

func notJSON(err error) *failure {
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return badTxn("the body is not valid JSON: %v", err)
}

// object reads an object. It calls field for each name; field reads the value.
func (r txnReader) object(what string, field func(name string) *failure) *failure {
	switch token, err := r.Token(); {
	case err != nil:
		return notJSON(err)
	case token != json.Delim('{'):
		return badTxn("%s must be a JSON object", what)
	}
	var seen []string
	for r.More() {
		token, err := r.Token()
		if err != nil {
			return notJSON(err)
		}
		name, _ := token.(string) // the name of a field is always a string
		if slices.Contains(seen, name) {
			return badTxn("%s has the field %q twice", what, name)
		}
		seen = append(seen, name)
		if f := field(name); f != nil {
			return f
		}
	}
	return r.end()
}

func (r txnReader) end() *failure {
	if _, err := r.Token(); err != nil {
		return notJSON(err)
	}
	return nil
}

// readList reads a list into `to`, which stays nil if the list is null.
func readList[T any](r txnReader, name string, to *[]T, element func(what string) (T, *failure)) *failure {
	switch token, err := r.Token(); {
	case err != nil:
		return notJSON(err)
	case token == nil:
		return nil
	case token != json.Delim('['):
		return badTxn("%s must be a JSON list", name)
	}
	*to = []T{}
	for i := 0; r.More(); i++ {
		if i == kv.TxnStepsMax {
			return badTxn("the list %q has more than %d elements", name, kv.TxnStepsMax)
		}
		e, f := element(fmt.Sprintf("%s[%d]", name, i))
		if f != nil {
			return f
		}
		*to = append(*to, e)
	}
	return r.end()
}

// fields reads an object whose values are strings, except for the numbers "version" and "by", and the booleans "absent", "all" and
// "keep_ttl". A field that is null counts as missing, because many serializers write every field of a type.
func (r txnReader) fields(what string, allowed ...string) (map[string]any, *failure) {
	fields := map[string]any{}
	return fields, r.object(what, func(name string) *failure {
		if !slices.Contains(allowed, name) {
			return badTxn("%s has the unknown field %.64q; it may have: %s", what, name, strings.Join(allowed, ", "))
		}
		value, err := r.Token()
		if err != nil {
			return notJSON(err)
		}
		if value == nil {
			return nil
		}
		var ok bool
		want := "a string"
		switch name {
		case "version", "by":
			if text, is := value.(string); is { // as in a list of keys, or from a language that has no large integers
				value = json.Number(strings.Trim(text, `"`))
			}
			_, ok = value.(json.Number)
			want = "a number"
		case "absent", "all", "keep_ttl":
			_, ok = value.(bool)
			want = "true or false"
		default:
			_, ok = value.(string)
		}
		if !ok {
			return badTxn("%s: the field %q must be %s", what, name, want)
		}
		fields[name] = value
		return nil
	})
}

// only returns the one name that the fields contain, or an empty string if they contain several or none.
func only(fields map[string]any, names ...string) (found string) {
	for _, name := range names {
		if _, has := fields[name]; has && found != "" {
			return ""
		} else if has {
			found = name
		}
	}
	return found
}

func (r txnReader) condition(what string) (c kv.Condition, f *failure) {
	fields, f := r.fields(what, "key", "version", "absent", "value", "base64")
	if f != nil {
		return c, f
	}
	if c.Key, f = keyOf(what, fields, "key"); f != nil {
		return c, f
	}
	switch only(fields, "version", "absent", "value", "base64") {
	case "version":
		n, err := strconv.ParseUint(string(fields["version"].(json.Number)), 10, 64)
		if err != nil || n == 0 {
			return c, badTxn("%s: the version must be the ETag of the key without its quotes, such as 17; for a missing key, use \"absent\":true", what)
		}
		c.Test, c.Version = kv.HasVersion, raft.Index(n)
	case "absent":
		if c.Test = kv.Exists; fields["absent"] == true {
			c.Test = kv.Absent
		}
	case "":
		return c, badTxn("%s must have exactly one of the fields version, absent, value and base64, and it must not be null", what)
	default:
		c.Test = kv.HasValue
		c.Value, f = valueOf(what, fields)
	}
	return c, f
}

func (r txnReader) step(what string) (s kv.Step, f *failure) {
	fields, f := r.fields(what, "get", "put", "delete", "add", "renew", "delete_prefix", "value", "base64", "content_type", "by", "ttl", "keep_ttl", "all")
	if f != nil {
		return s, f
	}
	op := only(fields, "get", "put", "delete", "add", "renew", "delete_prefix")
	if op == "" {
		return s, badTxn("%s must have exactly one of the fields get, put, delete, add, renew and delete_prefix, with a key that is not null", what)
	}
	if s.Key, f = keyOrPrefixOf(what, fields, op); f != nil {
		return s, f
	}
	if ttl, has := fields["ttl"].(string); has && (op == "put" || op == "add") {
		if rule := setDuration(&s.TTL, ttl, kv.TTLMin, kv.TTLMax); rule != "" {
			return s, badTxn("%s: the ttl must be %s", what, rule)
		}
		delete(fields, "ttl")
	}
	if keep, has := fields["keep_ttl"].(bool); has && (op == "put" || op == "add" || !keep) {
		s.KeepTTL = keep
		delete(fields, "keep_ttl")
	}
	by, hasBy := fields["by"].(json.Number)
	if hasBy && op != "add" {
		return s, badTxn("%s: only an add may have the field by", what)
	}
	delete(fields, "by")
	if op != "put" {
		if len(fields) > 1 {
			return s, badTxn("%s: only a put may have a value or a content type, and only a put or an add a ttl or keep_ttl", what)
		}
		if op == "add" {
			var err error
			if s.By = 1; hasBy {
				s.By, err = strconv.ParseInt(string(by), 10, 64)
			}
			if err != nil {
				return s, badTxn("%s: the field by must be an integer of 64 bits", what)
			}
		}
		s.Op = map[string]kv.Op{"get": kv.Get, "delete": kv.Delete, "add": kv.Add, "renew": kv.Renew, "delete_prefix": kv.DeletePrefix}[op]
		return s, nil
	}
	return putStep(what, s, fields)
}

// putStep completes a step that has its key and its TTL.
func putStep(what string, s kv.Step, fields map[string]any) (_ kv.Step, f *failure) {
	s.Op = kv.Put
	switch only(fields, "value", "base64") {
	case "value":
		s.ContentType = typeText
	case "base64":
		s.ContentType = typeBinary
	default:
		return s, badTxn("%s: a put must have exactly one of the fields value and base64, and it must not be null", what)
	}
	if given, has := fields["content_type"].(string); has {
		if given == typeUTF8 { // a client writes back what it has read
			given = typeText
		}
		s.ContentType = given
		if given != typeJSON && given != typeText && given != typeBinary {
			return s, badTxn("%s: the content type must be %s, %s or %s", what, typeJSON, typeText, typeBinary)
		}
	}
	if s.Value, f = valueOf(what, fields); f == nil {
		if s.ContentType == typeJSON {
			s.Value = withoutMark(s.Value)
		}
		f = at(what, checkValue(s.Value, s.ContentType, true))
	}
	return s, f
}

func keyOf(what string, fields map[string]any, name string) (string, *failure) {
	key, _ := fields[name].(string)
	return key, at(what, checkKey(key))
}

// keyOrPrefixOf is keyOf for an operation. It takes the field "all" out of the fields, which allows an empty prefix.
func keyOrPrefixOf(what string, fields map[string]any, op string) (string, *failure) {
	all := fields["all"] == true
	delete(fields, "all")

	emptyPrefix := fields["delete_prefix"] == ""
	switch {
	case emptyPrefix && all:
		return "", nil
	case emptyPrefix:
		return "", badTxn(`%s: the prefix is empty; give one, such as "app/", or add "all":true to delete all keys`, what)
	case all:
		return "", badTxn(`%s: "all":true deletes all keys, and belongs only to "delete_prefix":""`, what)
	}
	return keyOf(what, fields, op)
}

func valueOf(what string, fields map[string]any) ([]byte, *failure) {
	if text, has := fields["value"].(string); has {
		return []byte(text), nil
	}
	value, err := base64.StdEncoding.DecodeString(fields["base64"].(string))
	if err != nil {
		return nil, badTxn("%s: the field base64 is not valid: %v", what, err)
	}
	return value, nil
}

// at adds the faulty element to the message of a failure. It returns nil if f is nil.
func at(what string, f *failure) *failure {
	if f != nil {
		f.message = what + ": " + f.message
	}
	return f
}
