package server

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
)

// tokens returns the tokens of valid JSON, like json.Decoder. A Decoder needs several times as long for each token, and a transaction can
// have more than a thousand.
type tokens struct{ rest []byte }

// next skips spaces and separators, and returns the first byte of the next token, or 0 at the end.
func (t *tokens) next() byte {
	for i, c := range t.rest {
		switch c {
		case ' ', '\t', '\r', '\n', ',', ':':
			continue
		}
		t.rest = t.rest[i:]
		return c
	}
	t.rest = nil
	return 0
}

func (t *tokens) More() bool {
	c := t.next()
	return c != 0 && c != ']' && c != '}'
}

func (t *tokens) Token() (json.Token, error) {
	switch c := t.next(); c {
	case 0:
		return nil, io.EOF
	case '{', '}', '[', ']':
		t.rest = t.rest[1:]
		return json.Delim(c), nil
	case '"':
		return t.text()
	}
	end := bytes.IndexAny(t.rest, ",]} \t\r\n") // a number, true, false or null
	if end < 0 {
		end = len(t.rest)
	}
	literal := string(t.rest[:end])
	t.rest = t.rest[end:]
	switch literal {
	case "null":
		return nil, nil
	case "true", "false":
		return literal == "true", nil
	}
	return json.Number(literal), nil
}

func (t *tokens) text() (json.Token, error) {
	from, end, escaped := 1, 1+bytes.IndexByte(t.rest[1:], '"'), false
	for {
		escape := bytes.IndexByte(t.rest[from:end], '\\')
		if escape < 0 {
			break
		}
		if from, escaped = from+escape+2, true; from > end { // the quote belongs to the escape
			end = from + bytes.IndexByte(t.rest[from:], '"')
		}
	}
	literal := t.rest[:end+1]
	t.rest = t.rest[end+1:]
	if !escaped {
		return string(literal[1:end]), nil
	}
	if text, ok := unescape(literal[1:end]); ok {
		return text, nil
	}
	var text string
	err := json.Unmarshal(literal, &text)
	return text, err
}

// unescape returns false if the text has an escape such as \u00e9, which is rare.
func unescape(text []byte) (string, bool) {
	plain := make([]byte, 0, len(text))
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return string(append(plain, text...)), true
		}
		which := strings.IndexByte(`"\/bfnrt`, text[i+1])
		if which < 0 {
			return "", false
		}
		plain = append(append(plain, text[:i]...), "\"\\/\b\f\n\r\t"[which])
		text = text[i+2:]
	}
}
