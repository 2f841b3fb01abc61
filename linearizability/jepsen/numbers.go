package jepsen

import (
	"errors"
	"strconv"
	"strings"
)

// spellings is a set of ways to write a number.
type spellings uint8

const (
	bare      spellings = 1 << iota // 5
	inQuotes                        // "5"
	withPoint                       // 5.0
)

func number(token string) bool {
	_, err := strconv.ParseFloat(token, 64)
	return (err == nil || errors.Is(err, strconv.ErrRange)) && strings.Trim(token, "0123456789+-.eE") == "" // not NaN
}

// numeral reports whether a text has only digits, with a sign and a point at most.
func numeral(text string) bool {
	before, after, point := strings.TrimPrefix(text, "-"), "", false
	if before == "" || before[0]-'0' > 9 {
		return false
	}
	before, after, point = strings.Cut(before, ".")
	return whole(before) && (!point || whole(after))
}

// plainNumber gives a whole number one spelling. Scripts and spreadsheets write 5 as 5.0, and Clojure prints it as 5N if a database driver has
// returned a BigInt. Any other token stays as it is.
func plainNumber(token string) string {
	plain := token
	switch token[len(token)-1] {
	case 'N':
		plain = token[:len(token)-1]
	case '0':
		if before, after, _ := strings.Cut(token, "."); strings.Trim(after, "0") == "" {
			plain = before
		}
	}
	if len(plain) < len(token) && numeral(plain) {
		return plain
	}
	return token
}

func whole(text string) bool {
	for i := range len(text) {
		if text[i]-'0' > 9 {
			return false
		}
	}
	return text != ""
}
