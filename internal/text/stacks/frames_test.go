package stacks

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

func TestOfReturnsTheOwnFramesOfEachLanguageWithTheInnermostFirst(t *testing.T) {
	for want, log := range map[string]string{
		"[org.kv.Log.get (Log.java:12) org.kv.Node.apply (Node.java:40)]": "REPORT\n\tat java.base/java.util.ArrayList.get(ArrayList.java:427)\n" +
			"\tat org.kv.Log.get(Log.java:12)\n\tat org.kv.Node.apply(Node.java:40)",
		"[get (log.py:12) apply (node.py:40)]": "Traceback (most recent call last):\n  File \"/app/node.py\", line 40, in apply\n    log.get(i)\n" +
			"  File \"/app/log.py\", line 12, in get\n    return self.entries[i]\nREPORT",
		"[kv::log::get (log.rs:12) kv::node::apply]": "panicked at REPORT\nstack backtrace:\n   0: rust_begin_unwind\n   1: kv::log::get\n             at ./src/log.rs:12:5\n" +
			"   2: kv::node::apply",
		"[log_get (log.c:12) apply (node.c:40)]": "REPORT\n    #0 0x55d1 in log_get /src/log.c:12:9\n    #1 0x55d2 in apply /src/node.c:40\n" +
			"    #2 0x7f00 in __libc_start_main (/lib/libc.so.6+0x27189)",
		"[kv::Log::get (log.cc:12) kv::visit (node.cc:40)]": "REPORT\n    #0 0x55d1 in kv::Log::get(std::vector<int> const&) /src/log.cc:12\n" +
			"    #1 0x55d2 in void kv::visit<int>(int) /src/node.cc:40",
		"[log_get apply]": "REPORT\n/lib/libc.so.6(abort+0xd3)[0x7f01]\n./kv(log_get+0x1a)[0x55d1]\n./kv(apply+0x2b)[0x55d2]",
	} {
		lines := strings.Split(log, "\n")
		report := slices.IndexFunc(lines, func(line string) bool { return strings.HasSuffix(line, "REPORT") })
		if got := fmt.Sprint(Of(lines, report).Frames); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNoPackageOfTheStandardLibraryOfGoHasAnOwnFrame(t *testing.T) {
	list, err := exec.Command("go", "list", "std").Output()
	if err != nil {
		t.Fatal(err)
	}

	for name := range strings.FieldsSeq(string(list)) {
		if frames := Go(name + ".F()\n\tfile.go:1\n"); len(frames) > 0 {
			t.Errorf("%s counts as a package of the program", name)
		}
	}
}
