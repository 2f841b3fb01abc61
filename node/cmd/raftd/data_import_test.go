package main

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/text/encoding/unicode"

	"raftlab/internal/testenv"
	"raftlab/internal/text/plaintext"
	"raftlab/node/client"
	"raftlab/node/internal/kv"
)

func saved(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "export.json")
	err := os.WriteFile(name, []byte(text), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	return name
}

// succeed runs a command in this process, and returns its output.
func succeed(t *testing.T, m *member, args ...string) string {
	t.Helper()
	var stdout, stderr strings.Builder
	code := run(append(args, "--nodes", m.address, "--timeout", "1m"), &stdout, &stderr)
	if code != exitOK {
		t.Fatalf("raftd %s exited with %d: %s", args[0], code, &stderr)
	}
	return stdout.String()
}

func TestAnImportedExportListsLikeTheOriginalWithoutItsLocks(t *testing.T) {
	t.Parallel()
	from, to := start(t, "", t.TempDir()), start(t, "", t.TempDir())
	from.ask(200, "PUT", "/v1/kv/binary", "\xff\x00", "Content-Type", "application/octet-stream")
	from.ask(200, "PUT", "/v1/kv/empty", "")
	from.ask(200, "PUT", "/v1/kv/json", ` {"a":"\ud800", "a":2}`, "Content-Type", "application/json")
	from.ask(200, "PUT", "/v1/kv/largest", strings.Repeat("\xff", kv.ValueBytesMax))
	from.ask(200, "PUT", "/v1/kv/like/a-lock?ttl=1h", `{"token":0}`, "Raft-Lock", "false")
	for i := range kv.TxnStepsMax + 10 {
		from.ask(200, "PUT", fmt.Sprint("/v1/kv/", strings.Repeat("%01", 500), i), strings.Repeat("ä\r\n", i*20))
	}
	want := succeed(t, from, "list", "--json")
	from.ask(200, "PUT", "/v1/kv/job/a?ttl=1h", `{"token":0}`, "Raft-Lock", "true", "If-None-Match", "*")
	to.put("empty", "replaced")

	report := succeed(t, to, "import", "--json", saved(t, succeed(t, from, "list", "--json")))
	if report != `{"imported":143,"skipped_locks":1}`+"\n" {
		t.Errorf("the import printed %s", report)
	}
	changing := regexp.MustCompile(`,"(version|expires_in_ms)":\d+|,"export":"\w+"`)
	got := succeed(t, to, "list", "--json")
	if changing.ReplaceAllString(got, "") != changing.ReplaceAllString(want, "") {
		t.Errorf("the imported keys differ from the original ones: %d bytes instead of %d", len(got), len(want))
	}
}

func TestAWriteOntoAHeldLockGetsAdviceForTheCommandLine(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	m.ask(200, "PUT", "/v1/kv/job/a?ttl=1h", `{"token":0}`, "Raft-Lock", "true", "If-None-Match", "*")
	export := saved(t, `{"key":"free","value":"1"}`+"\n"+`{"key":"job/a","value":"2"}`+"\n")

	advice := regexp.MustCompile(`^raftd: key "job/a" belongs to a lock .* raftd delete KEY\n$`)
	for _, args := range [][]string{{"put", "job/a", "1"}, {"import", export}} {
		var said strings.Builder
		code := run(append(args, "--nodes", m.address, "--timeout", "1m"), &said, &said)
		if code != exitFailure || !advice.MatchString(said.String()) {
			t.Errorf("raftd %s exited with %d: %s", args[0], code, &said)
		}
	}

	succeed(t, m, "delete", "job/a")
	succeed(t, m, "import", export)
}

func TestPlainDataThatResemblesALockIsImportedBesideOne(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	m.ask(200, "PUT", "/v1/kv/job/held?ttl=1h", `{"token":0}`, "Raft-Lock", "true", "If-None-Match", "*")
	m.ask(200, "PUT", "/v1/kv/job/old", "replaced")
	line := func(key string) string {
		return `{"key":"` + key + `","value":"{\"token\":1}","ttl_ms":3600000}` + "\n"
	}

	report := succeed(t, m, "import", saved(t, line("job/new")+line("job/old")+line("other")))
	listed := succeed(t, m, "list", "--json")
	if report != "3\n" || strings.Count(listed, `{\"token\":1}`) != 3 || strings.Count(listed, `"lock":true`) != 1 {
		t.Errorf("the import printed %q, and left %s", report, listed)
	}
}

func TestPlainDataThatResemblesALockNeverReplacesOne(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	m.ask(200, "PUT", "/v1/kv/job/held?ttl=1h", `{"token":0}`, "Raft-Lock", "true", "If-None-Match", "*")
	export := saved(t, `{"key":"job/held","value":"{\"token\":1000}","ttl_ms":3600000}`)

	for want, args := range map[string][]string{
		"belongs to a lock": {"import", export},
		"omit --ttl":        {"put", "--ttl", "1h", "job/held", `{"token":1000}`},
	} {
		var said strings.Builder
		code := run(append(args, "--nodes", m.address, "--timeout", "1m"), &said, &said)
		if code != exitFailure || !strings.Contains(said.String(), want) {
			t.Errorf("raftd %s exited with %d: %s", args[0], code, &said)
		}
	}
	if listed := succeed(t, m, "list", "--json"); !strings.Contains(listed, `"lock":true`) {
		t.Errorf("the lock is gone: %s", listed)
	}
}

func TestAnExportIsTheSameHoweverItWasSaved(t *testing.T) {
	const first, second = `{"key":"ä","version":7,"content_type":"text/plain","value":"a\r\nb"}`, `{"key":"b","base64":"/w==","ttl_ms":5000,"expires_in_ms":1}`
	const lines = first + "\n" + second + "\n"
	want := []client.Entry{
		{Key: "ä", Value: client.Value{Data: []byte("a\r\nb"), ContentType: "text/plain"}},
		{Key: "b", Value: client.Value{Data: []byte{0xff}, ContentType: "application/octet-stream", TTL: 5 * time.Second}},
	}

	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(lines) // valid UTF-8 can always be encoded
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	fmt.Fprint(packer, lines)
	packer.Close()

	for name, text := range map[string]string{
		"as printed":         lines,
		"by Notepad":         "\ufeff" + first + "\r\n\r\n" + second,
		"by PowerShell":      wide,
		"by gzip":            packed.String(),
		"indented":           strings.ReplaceAll(lines, `,"`, ",\n  \""),
		"as an array":        "[\n" + first + ",\n" + second + "\n]\n",
		"from an older node": strings.Replace(lines, `"ttl_ms":5000,"expires_in_ms":1`, `"expires_in_ms":5000`, 1),
	} {
		got, err := readExport([]string{saved(t, text)})
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if !reflect.DeepEqual(got.batch(0), want) {
			t.Errorf("%s: got %+v", name, got.batch(0))
		}
	}
}

func TestABadExportIsRefusedWithItsLineBeforeAnyRequest(t *testing.T) {
	for line, want := range map[string]string{
		`{"key":"b","val`:                       "cut off",
		`[{"key":"b","value":""},`:              "cut off",
		`[{"key":"b","value":""}`:               "cut off",
		`config/color`:                          "expected the output of raftd list --json",
		`17`:                                    "not a JSON object",
		`{"prefix":"app/"}`:                     `unknown field "prefix"`,
		`{"key":"b","value":7}`:                 `"value" has an invalid type`,
		`{"key":"b","base64":"!"}`:              `"base64" has an invalid type or value`,
		`{"key":"b","version":7}`:               "either a value or base64",
		`{"key":"b","value":"","base64":""}`:    "either a value or base64",
		`{"value":""}`:                          "1 to 512 bytes",
		`{"key":"a","value":"2"}`:               "also in line 1",
		`{"key":"b","value":"","ttl_ms":5}`:     "ttl_ms must be between",
		"{\"key\":\"b\",\"value\":\"caf\xe9\"}": "invalid UTF-8",

		`{"key":"b","value":"","content_type":"text/csv"}`:                      "content_type must be",
		`{"key":"b","value":"{","content_type":"application/json"}`:             "not valid JSON",
		`{"key":"b","value":"` + strings.Repeat("x", kv.ValueBytesMax+1) + `"}`: "larger than",
	} {
		var stdout, stderr strings.Builder
		code := run([]string{"import", saved(t, `{"key":"a","value":"1"}`+"\n"+line), "--nodes", freeAddress(t)}, &stdout, &stderr)

		got := stderr.String()
		if code != exitFailure || !strings.Contains(got, "line 2") || !strings.Contains(got, want) || !strings.Contains(got, "nothing was imported") {
			t.Errorf("%.60s: exit code %d and %q, want an error in line 2 with %q", line, code, got, want)
		}
	}
}

func TestAnExportMayBeLargerThanAFileWithSettings(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	count := 0
	for ; text.Len() <= plaintext.SettingsBytesMax; count++ {
		fmt.Fprintf(&text, `{"key":"k%d","value":"%s"}`+"\n", count, strings.Repeat("x", 100_000))
	}

	keys, err := readExport([]string{saved(t, text.String())})
	if err != nil || keys.keys != count {
		t.Errorf("got the error %v, or not all %d keys", err, count)
	}
}

func TestADamagedFileIsRefused(t *testing.T) {
	const line = `{"key":"a","value":"1"}` + "\n"
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	fmt.Fprint(packer, line)
	packer.Close()
	wide, _ := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(line) // valid UTF-8 can always be encoded

	for text, want := range map[string]string{
		packed.String()[:packed.Len()-4]:              "damaged or cut off",
		strings.Replace(wide, "1\x00", "\x00\xd8", 1): "no character in UTF-16",
		`"` + strings.Repeat("x", 2*objectBytesMax):   "larger than 8 MiB",
	} {
		_, err := readExport([]string{saved(t, text)})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
	}
}

func TestNoPartOfAnExportIsImported(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	for _, key := range []string{"a", "b", "c"} {
		m.put(key, "v")
	}
	whole := strings.TrimSpace(succeed(t, m, "list", "--json"))

	for length := 1; length <= len(whole); length++ {
		_, err := parseExport(strings.NewReader(whole[:length]))
		if isWhole := length == len(whole); (err == nil) != isWhole {
			t.Errorf("the first %d of %d bytes give the error %v", length, len(whole), err)
		}
	}
}

func TestAnExportWithoutItsFirstKeyIsRefused(t *testing.T) {
	const tail = `{"key":"b","value":"2"}` + "\n" + `{"key":"c","value":"3","export":"last"}` + "\n"

	_, err := parseExport(strings.NewReader(tail))
	if err == nil || !strings.Contains(err.Error(), `without the one that has "export":"first"`) {
		t.Errorf("got the error %v", err)
	}
}

func TestTheExportOfATreeOfAnySizeIsImportedAndHasOneLineForEachKey(t *testing.T) {
	t.Parallel()
	m := start(t, "", t.TempDir())
	for keys := range 4 {
		text := succeed(t, m, "list", "--json")
		report := succeed(t, m, "import", saved(t, text))
		if report != fmt.Sprintln(keys) || strings.Count(text, "\n") != keys || strings.Count(text, `{"key":`) != keys {
			t.Errorf("%d keys are exported as %q, and the import prints %q", keys, text, report)
		}
		m.put(fmt.Sprint(keys), "v")
	}
}

func TestAnExportThatFailsBeforeItsFirstKeyIsNoEmptyTree(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"--json --timeout 10ms", "--unknown --json", "--json a b"} {
		var text strings.Builder
		run(append([]string{"list", "--nodes", freeAddress(t)}, strings.Fields(line)...), &text, io.Discard)

		_, err := parseExport(strings.NewReader(text.String()))
		if err == nil || !strings.Contains(err.Error(), "the export failed") {
			t.Errorf("raftd list %s prints %q, for which the import has the error %v", line, &text, err)
		}
	}
}

func TestAnExportThatASignalEndsIsNoEmptyTree(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	asked := make(chan struct{}, 100)
	hung := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		asked <- struct{}{}
		<-r.Context().Done()
	}))
	defer hung.Close()

	var text strings.Builder
	list := exec.CommandContext(t.Context(), program(t), "list", "--json", "--timeout", "1m", "--nodes", hung.URL)
	list.Stdout = &text
	err := list.Start()
	if err != nil {
		t.Fatal(err)
	}
	<-asked
	_ = list.Process.Signal(syscall.SIGTERM) // the checks below notice a failure
	ended := list.Wait()

	_, err = parseExport(strings.NewReader(text.String()))
	if err == nil || !strings.Contains(err.Error(), "signal") || list.ProcessState.Exited() {
		t.Errorf("raftd list ended with %v and printed %q, for which the import has the error %v", ended, &text, err)
	}
}

func TestAParsedExportIsSmallerThanItsText(t *testing.T) {
	for _, valueBytes := range []int{1, 1000} {
		var text strings.Builder
		for i := 0; text.Len() < 1<<20; i++ {
			fmt.Fprintf(&text, `{"key":"k%d","version":%[1]d,"content_type":"text/plain","value":"%s"}`+"\n", i, strings.Repeat("x", valueBytes))
		}
		keys, err := parseExport(strings.NewReader(text.String()))
		if err != nil {
			t.Fatal(err)
		}

		if size := len(slices.Concat(keys.batches...)); size > text.Len() {
			t.Errorf("with values of %d bytes, a text of %d bytes takes %d", valueBytes, text.Len(), size)
		}
	}
}
