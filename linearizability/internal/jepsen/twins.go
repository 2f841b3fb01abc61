package jepsen

import (
	"fmt"
	"slices"
	"strings"
)

// Text makes some different spellings equal, because a store may return 5.0 for 5. Twins are two spellings for which this is no
// explanation: the clients themselves use both, such as the keys 1.1 and 1.10, or they are no numbers, such as :a and ":a".

// tagged is a value of EDN with its tags, the outermost first. Only a raw parser returns it.
type tagged struct {
	tags  []string
	value any
}

func withTag(tag string, value any) tagged {
	tags, inner := untag(value)
	return tagged{append([]string{tag}, tags...), inner}
}

func untag(value any) (tags []string, inner any) {
	if t, isTagged := value.(tagged); isTagged {
		return t.tags, t.value
	}
	return nil, value
}

// mimics reports whether a string has the Text of a value that is no string. Text itself keeps "true" and "false" apart.
func mimics(text string, json bool) bool {
	if text == "" {
		return false
	}
	isCollection := text[0] == '[' || text[0] == '{'
	isOfEDN := text[0] == '#' || text[0] == ':' || text[0] == '\\'
	hasExponent := beginsLikeNumber(text) && !numeral(text) && number(text)
	return isCollection || isOfEDN && !json || hasExponent || text == "nil"
}

func beginsLikeNumber(text string) bool { return text[0]-'0' <= 9 || text[0] == '-' }

// isSymbol reports whether an atom of EDN is a plain word, whose Text is that of a string.
func isSymbol(token string) bool {
	return token[0] != ':' && !beginsLikeNumber(token) && token != "true" && token != "false"
}

// Twins describes the first two keys or values that differ, but have the same Text. It is empty if there are none. Exactly keeps them apart.
func (h History) Twins() string {
	if h.table == nil {
		return ""
	}
	return h.table.twinPlace
}

// Respelling describes the first number that the store has returned in a spelling of its own, such as 5.0 or "5" for 5. It is empty if
// there is none.
func (h History) Respelling() (place string) {
	if h.table == nil {
		return ""
	}
	eachNumber := func(isSent bool, yield func(u use, text string)) {
		h.table.eachUse(func(u use) {
			if u.isSent == isSent && !u.isKey && isScalar(u.value) && numeral(u.looseText()) {
				yield(u, u.looseText())
			}
		})
	}

	spellings, numbers := map[any]bool{}, map[string]bool{}
	eachNumber(true, func(u use, text string) { spellings[u.value], numbers[text] = true, true })
	eachNumber(false, func(u use, text string) {
		isRespelled := !spellings[u.value] && (numbers[text] || Text(u.value) != text)
		if place == "" && isRespelled {
			place = fmt.Sprintf("the result %s in line %d has a spelling that no client has written", short(exporting.text(u.value)), u.line)
		}
	})
	return place
}

// use is a key, a value or a part of one.
type use struct {
	value  any // each number is as in the file
	line   int32
	isSent bool // by a client; otherwise, the store has returned it
	isKey  bool // it belongs to the field key
}

// looseText is the Text of the value in the usual reading.
func (u use) looseText() string {
	_, value := untag(u.value)
	if atom, isAtom := value.(Atom); isAtom {
		return plainNumber(string(atom))
	}
	return Text(value)
}

// isTwinOf reports whether a value differs from an unusual one with the same looseText.
func (u use) isTwinOf(unusual use, text string) bool {
	tags, value := untag(u.value)
	otherTags, other := untag(unusual.value)
	switch {
	case !slices.Equal(tags, otherTags):
		return true
	case !u.isSent && numeral(text):
		return false
	}
	return isScalar(value) != isScalar(other) || isScalar(value) && value != other
}

func isScalar(value any) bool {
	switch value.(type) {
	case nil, string, Atom:
		return true
	}
	return false
}

// isUnusual reports whether the value can have a twin with the usual spelling.
func (u use) isUnusual(json bool) bool {
	switch v := u.value.(type) {
	case tagged:
		return true
	case string:
		return mimics(v, json)
	case Atom:
		return isSymbol(string(v)) || u.isSent && plainNumber(string(v)) != string(v)
	}
	return false
}

// findTwins reads the values twice, so that it need remember only those with an unusual spelling.
func (t *table) findTwins() {
	hasSymbolsAndStrings := t.spellings&(symbol|plainString) == symbol|plainString
	if t.spellings&(withPoint|mimicking) == 0 && !hasSymbolsAndStrings {
		return
	}

	unusual := map[string]use{} // by looseText
	hasBrackets := false
	t.eachUse(func(u use) {
		if u.isUnusual(t.json) && unusual[u.looseText()].line == 0 {
			unusual[u.looseText()] = u
			hasBrackets = hasBrackets || strings.IndexAny(u.looseText(), "[{#") == 0
		}
	})
	if len(unusual) == 0 {
		return
	}

	t.eachUse(func(u use) {
		tags, value := untag(u.value)
		if !isScalar(value) && !hasBrackets {
			return
		}
		text := u.looseText()
		first, found := unusual[text]
		if !found || !u.isTwinOf(first, text) {
			return
		}

		if t.twins == nil {
			t.twins = map[string]bool{}
			t.twinPlace = fmt.Sprintf("%s in line %d and %s in line %d count as one", short(exporting.text(first.value)), first.line, short(exporting.text(u.value)), u.line)
		}
		firstTags, _ := untag(first.value)
		if slices.Equal(tags, firstTags) {
			t.twins[strings.Clone(text)] = true
			return
		}
		for _, tag := range slices.Concat(tags, firstTags) {
			t.twins[tag] = true
		}
	})
}

func (t *table) eachUse(yield func(use)) {
	var visit func(u use)
	visit = func(u use) {
		yield(u)
		part := func(value any) { visit(use{value, u.line, u.isSent, u.isKey}) }
		_, whole := untag(u.value)
		switch v := whole.(type) {
		case List:
			for _, element := range v {
				part(element)
			}
		case Set:
			for _, element := range v {
				part(element)
			}
		case Map:
			for _, e := range v {
				part(e.Key)
				part(e.Value)
			}
		}
	}

	p := parser{json: t.json, raw: true, boxes: new(boxes)}
	read := func(text string) any {
		p.text, p.at, p.open, p.closed = text, 0, p.open[:0], p.closed[:0]
		value, _ := p.next() // the reader has checked it
		return value
	}
	for _, r := range t.rows {
		if r.process != nemesis {
			visit(use{read(t.names[r.key]), r.line, true, true})
			visit(use{read(t.text[r.from:r.to]), r.line, r.is(Invoke), false})
		}
	}
}
