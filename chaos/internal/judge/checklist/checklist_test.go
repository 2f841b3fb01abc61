package checklist

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestTheManualHasTheRowOfEachCheck(t *testing.T) {
	page, err := os.ReadFile("../../../../harness/docs/reference/checks.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, c := range all {
		row := fmt.Sprintf("| `%s` | %s |\n", c.Name, c.FailsIf)
		if !strings.Contains(string(page), row) {
			t.Errorf("checks.md lacks the row\n%s", row)
		}
	}
}
