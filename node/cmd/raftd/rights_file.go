package main

import (
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"strings"

	"raftlab/internal/text/plaintext"
	"raftlab/node/internal/reload"
	"raftlab/node/internal/server"
)

// The file of --rights-file is JSON, because no part of a JSON list is valid. A file of lines that is cut off within a prefix would give
// more rights than its writer meant.
const rightsExample = `[{"name": "shop", "token": "…", "write": ["shop/"], "read": ["prices/"]}]`

// allKeys stands for the empty prefix, which an unset variable of a script would also produce.
const allKeys = "*"

// rightsSource is the file of --rights-file.
type rightsSource struct {
	file   string         // empty if the rights cannot change
	grants []server.Grant // the last valid content
}

// openRightsFile returns a source without a token if the flag names no file.
func openRightsFile(file string) (rightsSource, error) {
	var err error
	source := rightsSource{file: file}
	source.grants, err = source.read()

	if reload.IsPipe(file) {
		source.file = ""
	}
	return source, err
}

// read returns the grants that the source has now.
func (s rightsSource) read() ([]server.Grant, error) {
	if s.file == "" {
		return s.grants, nil
	}

	text, err := plaintext.ReadFile(s.file)
	if err != nil {
		return nil, fmt.Errorf("--rights-file: %w", err)
	}
	grants, err := parseRights(text)
	if err != nil {
		return nil, fmt.Errorf("--rights-file %s: %w", s.file, err)
	}
	return grants, nil
}

// parseRights reads the text token by token, because json.Unmarshal accepts null for a prefix. An error names the line, but quotes nothing,
// because a token may stand in any place of a wrong file.
func parseRights(text string) ([]server.Grant, error) {
	failAt := func(offset int64, err error) error {
		return fmt.Errorf("line %d: %w", 1+strings.Count(text[:offset], "\n"), err)
	}

	err := json.Unmarshal([]byte(text), new(jsontext.Value))
	syntax, invalid := errors.AsType[*jsontext.SyntacticError](err)
	switch {
	case invalid && syntax.Err == jsontext.ErrDuplicateName:
		return nil, failAt(syntax.ByteOffset, errors.New("duplicate field"))
	case invalid:
		return nil, failAt(syntax.ByteOffset, errors.New("the file is truncated or not valid JSON; example: "+rightsExample))
	}

	d := jsontext.NewDecoder(strings.NewReader(text))
	if nextToken(d).Kind() != jsontext.KindBeginArray {
		return nil, errors.New("the file must be a JSON array, such as " + rightsExample)
	}

	var grants []server.Grant
	for d.PeekKind() != jsontext.KindEndArray {
		g, err := readGrant(d)
		if err != nil {
			return nil, failAt(d.InputOffset(), err)
		}
		grants = append(grants, g)
	}
	return grants, nil
}

// nextToken reads JSON that is known to be valid.
func nextToken(d *jsontext.Decoder) jsontext.Token {
	token, _ := d.ReadToken()
	return token
}

// nextText returns an empty string if the next token is no string.
func nextText(d *jsontext.Decoder) string {
	token := nextToken(d)
	if token.Kind() != jsontext.KindString {
		return ""
	}
	return token.String()
}

func readGrant(d *jsontext.Decoder) (g server.Grant, err error) {
	if nextToken(d).Kind() != jsontext.KindBeginObject {
		return g, errors.New("each element must be an object, as in " + rightsExample)
	}

	for d.PeekKind() != jsontext.KindEndObject {
		switch nextText(d) {
		case "name":
			g.Name = nextText(d)
			err = needsText("name", g.Name)
		case "token":
			g.Token = nextText(d)
			err = cmp.Or(needsText("token", g.Token), checkToken(g.Token))
		case "read":
			g.Read, err = readPrefixes(d)
		case "write":
			g.Write, err = readPrefixes(d)
		default:
			err = errors.New("unknown field; the fields are name, token, read and write")
		}
		if err != nil {
			return g, err
		}
	}

	nextToken(d)
	return g, cmp.Or(needsText("name", g.Name), needsText("token", g.Token))
}

func needsText(field, value string) error {
	if value == "" {
		return fmt.Errorf("each element requires the field %s, a non-empty string", field)
	}
	return nil
}

func readPrefixes(d *jsontext.Decoder) (prefixes []string, err error) {
	if nextToken(d).Kind() != jsontext.KindBeginArray {
		return nil, errors.New(`read and write must be lists of prefixes, such as ["shop/"]`)
	}

	for d.PeekKind() != jsontext.KindEndArray {
		prefix := nextText(d)
		switch {
		case prefix == allKeys:
			prefix = ""
		case prefix == "":
			return nil, errors.New(`a prefix must be a string that is not empty; for all keys, write "*"`)
		case strings.HasSuffix(prefix, "*"):
			return nil, errors.New(`a prefix is plain text and no pattern, so write "shop/" for "shop/*"`)
		}
		prefixes = append(prefixes, prefix)
	}

	nextToken(d)
	return prefixes, nil
}
