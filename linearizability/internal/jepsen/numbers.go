package jepsen

import (
	"errors"
	"math"
	"strconv"
	"strings"
)

// spellings is a set of ways to write a number or a word.
type spellings uint8

const (
	bare      spellings = 1 << iota // 5
	inQuotes                        // "5"
	withPoint                       // 5.0

	symbol      // a
	plainString // "a"
	mimicking   // ":a"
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

// plainNumber gives a number one spelling. Scripts and spreadsheets write 5 as 5.0, and ten million as 1.0E7. Clojure prints 5N or 5.00M if a
// database driver has returned a BigInt or a BigDecimal. Any other token stays as it is.
func plainNumber(token string) string {
	if digits := strings.TrimPrefix(token, "-"); digits == "" || digits[0]-'0' > 9 || whole(digits) {
		return token
	}
	plain := token
	if last := len(token) - 1; token[last] == 'N' || token[last] == 'M' {
		plain = token[:last]
	}
	if strings.ContainsAny(plain, "eE") && number(plain) {
		if x, _ := strconv.ParseFloat(plain, 64); x != 0 && x == math.Trunc(x) && math.Abs(x) < 1<<53 {
			return strconv.FormatInt(int64(x), 10)
		}
	}
	if !numeral(plain) {
		return token
	}
	if strings.Contains(plain, ".") {
		plain = strings.TrimSuffix(strings.TrimRight(plain, "0"), ".")
	}
	return plain
}

func whole(text string) bool {
	for i := range len(text) {
		if text[i]-'0' > 9 {
			return false
		}
	}
	return text != ""
}
