package verdict

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftlab/chaos/internal/record"
)

func TestARunOfALaterFormatIsRefused(t *testing.T) {
	dir := t.TempDir()
	later := fmt.Appendf(nil, `{"format": %d, "verdict": "PASS"}`, record.Format+1)
	err := errors.Join(os.WriteFile(filepath.Join(dir, record.SummaryFile), later, 0o644), os.WriteFile(filepath.Join(dir, "record.json"), later, 0o644))
	if err != nil {
		t.Fatal(err)
	}

	summary, unreadSummary := record.ReadSummary(dir)
	_, unreadRecord := record.Read(dir)
	for _, err := range []error{unreadSummary, unreadRecord} {
		if summary.Verdict == Pass || !strings.Contains(fmt.Sprint(err), "install a newer raftlab") {
			t.Errorf("got the verdict %q and the error %v", summary.Verdict, err)
		}
	}
}
