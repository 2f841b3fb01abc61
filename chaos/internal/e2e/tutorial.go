package e2e

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

var (
	consoleBlock = regexp.MustCompile("(?s)```console(\n.*?)```")
	// figure matches a number or a duration, such as 1m12s.
	figure = regexp.MustCompile(`\d(,\d|[\d.hms])*`)
)

func withoutFigures(text string) string {
	return strings.Join(strings.Fields(figure.ReplaceAllString(text, "N")), " ")
}

// FollowTutorial types each command of a page after the prefix, and returns the exit codes. The output must have the parts of the page
// that `lasting` matches.
func FollowTutorial(t *testing.T, path, dir, prefix string, lasting *regexp.Regexp) (codes []int) {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	for _, block := range consoleBlock.FindAllStringSubmatch(string(page), -1) {
		for _, part := range strings.Split(block[1], "\n$ ")[1:] {
			line, shown, _ := strings.Cut(part, "\n")
			output, code := Shell(t, dir, prefix+line)
			t.Logf("$ %s\n%s", line, output)
			codes = append(codes, code)

			for _, want := range lasting.FindAllString(shown, -1) {
				if !strings.Contains(withoutFigures(output), withoutFigures(want)) {
					t.Fatalf("the output lacks this line of the page:\n%s", want)
				}
			}
		}
	}
	return codes
}
