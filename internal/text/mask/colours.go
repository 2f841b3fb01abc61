package mask

import (
	"regexp"
	"strings"
)

// controlSequence matches the codes with which a program selects colours or moves the cursor (ECMA-48, section 5.4).
var controlSequence = regexp.MustCompile(`\x1b\[[0-?]*[ -/]*[@-~]`)

// Plain is like Text, but first removes colour codes. It is for text that the lab quotes or searches, where positions do not matter.
func Plain(text string) string {
	if strings.Contains(text, "\x1b") {
		text = controlSequence.ReplaceAllString(text, "")
	}
	return Text(text)
}
