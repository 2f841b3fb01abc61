package server

import (
	"encoding/base64"
	"encoding/json/jsontext"
	"io"
	"net/http"
	"strconv"
	"strings"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// These are the fields that the objects of a transaction may have.
var (
	bodyFields      = []string{"if", "then", "else"}
	conditionFields = []string{"key", "version", "absent", "value", "base64"}
	stepFields      = []string{"get", "put", "delete", "add", "renew", "delete_prefix", "value", "base64", "content_type", "by", "ttl", "keep_ttl", "all"}
)

var operations = map[string]kv.Op{"get": kv.Get, "put": kv.Put, "delete": kv.Delete, "add": kv.Add, "renew": kv.Renew, "delete_prefix": kv.DeletePrefix}

// wantedType describes the type of a field if `kind` does not fit it. Otherwise, it returns an empty string.
func wantedType(name string, kind jsontext.Kind) string {
	switch name {
	case "version", "by":
		// A list of keys has its versions as strings, and some languages have no large integers.
		if kind != jsontext.KindNumber && kind != jsontext.KindString {
			return "a number"
		}
	case "absent", "all", "keep_ttl":
		if kind != jsontext.KindTrue && kind != jsontext.KindFalse {
			return "true or false"
		}
	default:
		if kind != jsontext.KindString {
			return "a string"
		}
	}
	return ""
}

func badTxn(format string, args ...any) *failure {
	return refuse(http.StatusBadRequest, "bad_transaction", format, args...)
}

// parseTxn returns the transaction in the body of a request. Its values may be parts of the body.
func parseTxn(body []byte) (*kv.Txn, *failure) {
	body = withoutMark(body)
	wrong := wrongEncoding(body)
	if wrong != "" {
		return nil, badTxn("the body is %s", wrong)
	}

	r := newTxnReader(body)
	t := &kv.Txn{}
	f := r.object(element{}, bodyFields, func(name string) *failure {
		switch name {
		case "if":
			return readList(r, name, &t.If, r.condition)
		case "then":
			return readList(r, name, &t.Then, r.step)
		}
		return readList(r, name, &t.Else, r.step)
	})
	if f != nil {
		return nil, f
	}

	_, err := r.ReadToken()
	switch {
	case err != io.EOF:
		return nil, badTxn("unexpected data after the transaction in the body")
	case len(t.If)+len(t.Then)+len(t.Else) == 0:
		return nil, badTxn(`the transaction is empty; an example is {"then":[{"put":"a","value":"1"}]}`)
	}

	err = t.Valid()
	if err != nil {
		return nil, badTxn("%s", strings.TrimPrefix(err.Error(), kv.ErrMalformed.Error()+": "))
	}
	return t, nil
}

func (r *txnReader) condition(what element) (c kv.Condition, f *failure) {
	fields, f := r.fields(what, conditionFields)
	if f != nil {
		return c, f
	}
	c.Key, f = keyOf(what, fields, "key")
	if f != nil {
		return c, f
	}

	switch fields.only("version", "absent", "value", "base64") {
	case "version":
		n, err := strconv.ParseUint(fields.number("version"), 10, 64)
		if err != nil || n == 0 {
			return c, badTxn("%s: the version must be the key's ETag without quotes, such as 17; for a missing key, use \"absent\":true", what)
		}
		c.Test = kv.HasVersion
		c.Version = raft.Index(n)
	case "absent":
		c.Test = kv.Exists
		if fields.isTrue("absent") {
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

func (r *txnReader) step(what element) (s kv.Step, f *failure) {
	fields, f := r.fields(what, stepFields)
	if f != nil {
		return s, f
	}
	op := fields.only("get", "put", "delete", "add", "renew", "delete_prefix")
	if op == "" {
		return s, badTxn("%s must have exactly one of the fields get, put, delete, add, renew and delete_prefix, with a key that is not null", what)
	}

	s.Op = operations[op]
	s.KeepTTL = fields.isTrue("keep_ttl")
	s.Key, f = keyOrPrefixOf(what, fields, op)
	if f != nil {
		return s, f
	}

	hasValue := fields.has("value") || fields.has("base64") || fields.has("content_type")
	hasExpiry := fields.has("ttl") || s.KeepTTL
	hasSummand := fields.has("by") && fields.number("by") != "1" // generated clients send the default with every operation
	switch {
	case hasSummand && s.Op != kv.Add:
		return s, badTxn("%s: the field by is only valid for add", what)
	case hasValue && s.Op != kv.Put, hasExpiry && s.Op != kv.Put && s.Op != kv.Add:
		return s, badTxn("%s: a value or content type is only valid for put, and ttl or keep_ttl only for put and add", what)
	}

	if fields.has("ttl") {
		rule := setDuration(&s.TTL, string(fields.text("ttl")), kv.TTLMin, kv.TTLMax)
		if rule != "" {
			return s, badTxn("%s: the ttl must be %s", what, rule)
		}
	}

	switch s.Op {
	case kv.Put:
		s.Value, s.ContentType, f = putValueOf(what, fields)
	case kv.Add:
		s.By, f = summandOf(what, fields)
	}
	return s, f
}

func summandOf(what element, fields fields) (int64, *failure) {
	if !fields.has("by") {
		return 1, nil
	}
	by, err := strconv.ParseInt(fields.number("by"), 10, 64)
	if err != nil {
		return 0, badTxn("%s: the field by must be a 64-bit integer", what)
	}
	return by, nil
}

func putValueOf(what element, fields fields) (value []byte, contentType string, f *failure) {
	switch fields.only("value", "base64") {
	case "value":
		contentType = typeText
	case "base64":
		contentType = typeBinary
	default:
		return nil, "", badTxn("%s: a put must have exactly one of the fields value and base64, and it must not be null", what)
	}

	if fields.has("content_type") {
		switch string(fields.text("content_type")) {
		case typeJSON:
			contentType = typeJSON
		case typeText, typeUTF8: // a client writes back what it has read
			contentType = typeText
		case typeBinary:
			contentType = typeBinary
		default:
			return nil, "", badTxn("%s: the content type must be %s, %s or %s", what, typeJSON, typeText, typeBinary)
		}
	}

	value, f = valueOf(what, fields)
	if f != nil {
		return nil, "", f
	}
	if contentType == typeJSON {
		value = withoutMark(value)
	}
	return value, contentType, at(what, checkValue(value, contentType, true))
}

func keyOf(what element, fields fields, name string) (string, *failure) {
	key := string(fields.text(name))
	return key, at(what, checkKey(key))
}

// keyOrPrefixOf is keyOf for an operation. The field "all" allows an empty prefix.
func keyOrPrefixOf(what element, fields fields, op string) (string, *failure) {
	all := fields.isTrue("all")
	emptyPrefix := op == "delete_prefix" && len(fields.text(op)) == 0
	switch {
	case emptyPrefix && all:
		return "", nil
	case emptyPrefix:
		return "", badTxn(`%s: the prefix is empty; give one, such as "app/", or add "all":true to delete all keys`, what)
	case all:
		return "", badTxn(`%s: "all":true deletes all keys, and is only valid with "delete_prefix":""`, what)
	}
	return keyOf(what, fields, op)
}

func valueOf(what element, fields fields) ([]byte, *failure) {
	if fields.has("value") {
		return fields.text("value"), nil
	}
	value, err := base64.StdEncoding.AppendDecode([]byte{}, fields.text("base64"))
	if err != nil {
		return nil, badTxn("%s: invalid base64: %v", what, err)
	}
	return value, nil
}

// at adds the faulty element to the message of a failure. It returns nil if f is nil.
func at(what element, f *failure) *failure {
	if f != nil {
		f.message = what.String() + ": " + f.message
	}
	return f
}
