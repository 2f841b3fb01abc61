package source

import (
	"bytes"
	"fmt"
	"regexp"
)

// escape matches a pair of surrogates, a single one as its group, or another escape.
var escape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.`)

// CheckEscapes refuses JSON with half of a surrogate pair, which Python writes for a byte that is no UTF-8. Package json would read
// each as U+FFFD, so that different values become equal.
func CheckEscapes(json []byte) error {
	if !bytes.Contains(json, []byte(`\ud`)) && !bytes.Contains(json, []byte(`\uD`)) {
		return nil
	}
	for _, match := range escape.FindAllSubmatch(json, -1) {
		if match[1] != nil {
			return HalfCharacter(string(match[1]))
		}
	}
	return nil
}

// HalfCharacter refuses the escape of a single surrogate.
func HalfCharacter(escape string) error {
	return fmt.Errorf("%s is half of a character; write binary data as text, for example in Base64", escape)
}
