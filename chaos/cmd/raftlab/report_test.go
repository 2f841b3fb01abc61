package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"raftlab/chaos/internal/commands/checkcmd"
)

func TestReportFollowsEachAdviceOfCheck(t *testing.T) {
	report := checkcmd.ReportCommand(nil).Flags()
	checkcmd.Command(nil).Flags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "json" && report.Lookup(f.Name) == nil {
			t.Errorf("report has no --%s", f.Name)
		}
	})
	path := filepath.Join(t.TempDir(), "start.edn")
	const text = `{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 3}
		{:process 0 :type :invoke :f :ping} {:process 0 :type :ok :f :ping}
		{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1}
		{:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 1}`
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	code := run([]string{"report", path, "--initial", "3", "--ignore", "ping"}, &said, &said)
	if page, err := os.ReadFile(path + ".html"); code != 0 || err != nil || !strings.Contains(string(page), "PASS") {
		t.Errorf("report ends with %d and says %q, want a page with PASS: %v", code, said.String(), err)
	}
}
