package judge

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"raftlab/internal/history/etcdreport"
)

// These functions write the parts of a report of etcd's robustness tests.

func etcdPut(key, value string, lease int) string {
	return fmt.Sprintf(`{"Type":"put-operation","Put":{"Key":%q,"Value":{"Value":%q},"LeaseID":%d}}`, key, value, lease)
}

func etcdTxn(conditions, output string, steps ...string) string {
	return fmt.Sprintf(`"Input":{"Type":"txn","Txn":{"Conditions":[%s],"OperationsOnSuccess":[%s]}},"Output":{%s}`, conditions, strings.Join(steps, ","), output)
}

func etcdWrite(revision int, steps ...string) string {
	return etcdTxn("", fmt.Sprint(`"Revision":`, revision), steps...)
}

// etcdList lists the keys from a to z. Each result has the form "key value revision version".
func etcdList(options string, revision, count int, found ...string) string {
	for i, kv := range found {
		f := strings.Split(kv, " ")
		found[i] = fmt.Sprintf(`{"Key":%q,"Value":{"Value":%q},"ModRevision":%s,"Version":%s}`, f[0], f[1], f[2], f[3])
	}
	return fmt.Sprintf(`"Input":{"Type":"range","Range":{"Start":"a","End":"z"%s}},"Output":{"Range":{"KVs":[%s],"Count":%d},"Revision":%d}`,
		options, strings.Join(found, ","), count, revision)
}

func etcdRequest(kind, argument, output string) string {
	return fmt.Sprintf(`"Input":{"Type":%q,%[1]q:{%s}},"Output":{%s}`, kind, argument, output)
}

// afterTwoWrites returns a report in which x=1 has revision 2, x=2 and y=3 have revision 3, and the requests follow one by one.
func afterTwoWrites(requests ...string) (text string) {
	for i, request := range append([]string{etcdWrite(2, etcdPut("x", "1", 0)), etcdWrite(3, etcdPut("x", "2", 0), etcdPut("y", "3", 0))}, requests...) {
		text += fmt.Sprintf(`{%s,"Call":%d,"Return":%d}`+"\n", request, 10*i, 10*i+5)
	}
	return text
}

func TestAReportOfEtcdIsCheckedAsOneStore(t *testing.T) {
	const timeout = `"Error":"context deadline exceeded"`
	const deleteX = `{"Type":"delete-operation","Delete":{"Key":"x"}}`
	lostPut := etcdTxn("", timeout, etcdPut("x", "4", 0))
	grant := etcdRequest("leaseGrant", `"LeaseID":7`, `"Revision":3`)
	leased := etcdWrite(4, etcdPut("x", "4", 7))
	compact := etcdRequest("compact", `"Revision":3`, `"Revision":-1`)
	ifVersion := func(version int, output string) string {
		return etcdTxn(fmt.Sprintf(`{"Key":"x","ExpectedVersion":%d}`, version), output, etcdPut("y", "4", 0))
	}

	for name, c := range map[string]struct {
		before       []string
		right, wrong string
	}{
		"a list":              {nil, etcdList("", 3, 2, "x 2 3 2", "y 3 3 1"), etcdList("", 3, 2, "x 1 2 1", "y 3 3 1")},
		"a missing key":       {nil, etcdList("", 3, 2, "x 2 3 2", "y 3 3 1"), etcdList("", 3, 1, "x 2 3 2")},
		"a limit":             {nil, etcdList(`,"Limit":1`, 3, 2, "x 2 3 2"), etcdList(`,"Limit":1`, 3, 1, "x 2 3 2")},
		"only keys":           {nil, etcdList(`,"KeysOnly":true`, 3, 2, "x  3 2", "y  3 1"), etcdList(`,"KeysOnly":true`, 3, 2, "x  3 1", "y  3 1")},
		"the past":            {nil, etcdList(`,"Revision":2`, 3, 1, "x 1 2 1"), etcdList(`,"Revision":2`, 3, 1, "x 2 3 2")},
		"a compacted past":    {[]string{compact}, etcdList(`,"Revision":3,"Limit":1`, 3, 2, "x 2 3 2"), etcdList(`,"Revision":2`, 3, 1, "x 1 2 1")},
		"a second compaction": {[]string{compact}, etcdRequest("compact", `"Revision":2`, `"ClientError":"mvcc: required revision has been compacted"`), compact},
		"an unseen revision":  {[]string{lostPut}, etcdRequest("compact", `"Revision":4`, `"Revision":-1`), etcdRequest("compact", `"Revision":5`, `"Revision":-1`)},
		"a reused revision":   {nil, etcdWrite(4, etcdPut("y", "4", 0)), etcdWrite(3, etcdPut("y", "4", 0))},
		"a skipped revision":  {[]string{lostPut}, etcdWrite(5, etcdPut("y", "4", 0)), etcdWrite(6, etcdPut("y", "4", 0))},
		"a timeout":           {[]string{lostPut}, etcdList("", 4, 2, "x 4 4 3", "y 3 3 1"), etcdList("", 4, 2, "x 2 3 2", "y 3 3 1")},
		"a refused write": {[]string{etcdTxn("", `"Error":"etcdserver: key is not provided"`, etcdPut("", "4", 0))},
			etcdWrite(4, etcdPut("y", "4", 0)), etcdWrite(5, etcdPut("y", "4", 0))},
		"a condition":        {nil, ifVersion(2, `"Revision":4`), ifVersion(1, `"Revision":4`)},
		"a failed condition": {nil, ifVersion(1, `"Revision":3,"Txn":{"Failure":true}`), ifVersion(2, `"Revision":3,"Txn":{"Failure":true}`)},
		"a delete":           {nil, etcdTxn("", `"Revision":4,"Txn":{"Results":[{"Deleted":1}]}`, deleteX), etcdWrite(3, deleteX)},
		"a revoked lease": {[]string{grant, leased, etcdRequest("leaseRevoke", `"LeaseID":7`, timeout)},
			etcdList("", 5, 1, "y 3 3 1"), etcdList("", 5, 1, "x 4 4 3")},
	} {
		ask(t, map[string]question{
			name:             {afterTwoWrites(append(c.before, c.right)...), Options{}, "PASS", "1 of 1 object checked by porcupine"},
			name + ", wrong": {afterTwoWrites(append(c.before, c.wrong)...), Options{}, "FAIL", fmt.Sprintf("(line %d) returned", 3+len(c.before))},
		})
	}
}

func TestAnIncompleteOrUnknownReportOfEtcdGetsNoVerdict(t *testing.T) {
	whole := afterTwoWrites(etcdList("", 3, 2, "x 2 3 2", "y 3 3 1"))
	_, withoutStart, _ := strings.Cut(whole, "\n")
	array := "[" + strings.ReplaceAll(whole, "}\n{", "},\n{")
	ask(t, map[string]question{
		"an array":        {array + "]", Options{}, "PASS", ""},
		"an open array":   {array, Options{}, "UNKNOWN", "not closed"},
		"cut off":         {whole + `{"Input":`, Options{}, "UNKNOWN", "truncated"},
		"no empty store":  {withoutStart, Options{}, "UNKNOWN", "earlier writes may be missing"},
		"another request": {afterTwoWrites(etcdRequest("move", "", `"Revision":3`)), Options{}, "REFUSED", `line 3: the request type "move" is not known`},
		"another step":    {afterTwoWrites(etcdWrite(4, `{"Type":"swap"}`)), Options{}, "REFUSED", `line 3: the step "swap"`},
		"no revision":     {afterTwoWrites(etcdTxn("", "", etcdPut("x", "4", 0))), Options{}, "REFUSED", "neither a Revision nor an Error"},
		"an option":       {whole, Options{Ignore: "range-of-keys"}, "REFUSED", "omit --model"},
	})
}

func TestAReportOfEtcdIsReadFromItsDirectory(t *testing.T) {
	report := t.TempDir()
	for client, text := range map[string]string{
		"client-1": afterTwoWrites(),
		"client-2": fmt.Sprintf(`{"ClientId":2,"Call":30,"Return":40,%s}`, etcdList("", 2, 1, "x 1 2 1")),
	} {
		dir := filepath.Join(report, client)
		err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "operations.json"), []byte(text), 0o600))
		if err != nil {
			t.Fatal(err)
		}
	}

	r, err := File(t.Context(), report, Options{})
	if err != nil || r.Verdict != "FAIL" || !strings.Contains(r.Reason, "range a..z (line 1 at client-2) returned") {
		t.Errorf("got %s with %q and the error %v, want FAIL for the stale list", r.Verdict, r.Reason, err)
	}
}

func TestEachFileOfAReportOfEtcdIsReadOrNamed(t *testing.T) {
	stale := fmt.Sprintf(`{"ClientId":2,"Call":30,"Return":40,%s}`, etcdList("", 2, 1, "x 1 2 1"))
	var gzipped bytes.Buffer
	packer := gzip.NewWriter(&gzipped)
	_, err := packer.Write([]byte(stale))
	err = errors.Join(err, packer.Close())
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct{ text, says string }{
		"client-2/operations.json.gz":  {gzipped.String(), "FAIL"},
		"client-2/operations.json.zst": {"\x28\xb5\x2f\xfd\x00", "operations.json.zst: it is compressed with zstd"},
		"client-2.zip":                 {"PK\x03\x04\x00", "client-2.zip: it is a zip archive"},
		"client-1/operations.json.gz":  {gzipped.String(), "not read: client-*/operations.json.gz"},
		"client-2/watch.json":          {"{}", "not read: client-*/watch.json"},
		"operations.json":              {stale, "not read: operations.json"},
	} {
		report := t.TempDir()
		err := os.CopyFS(report, fstest.MapFS{"client-1/operations.json": {Data: []byte(afterTwoWrites())}, name: {Data: []byte(c.text)}})
		if err != nil {
			t.Fatal(err)
		}

		r, err := File(t.Context(), report, Options{})
		if got := fmt.Sprint(r.Verdict, r.Checks, err); !strings.Contains(got, c.says) {
			t.Errorf("with %s, got %s, want %q", name, got, c.says)
		}
	}
}

func TestTwoOverlappingWritesOfEtcdWithOneRevisionAreNamed(t *testing.T) {
	overlapping := afterTwoWrites() + fmt.Sprintf(`{"ClientId":2,"Call":12,"Return":18,%s}`, etcdWrite(3, etcdPut("z", "4", 0)))
	ask(t, map[string]question{
		"one revision": {overlapping, Options{}, "FAIL", `put z=4 (line 3) and txn "put x=2, put y=3" (line 2) both returned revision 3`},
	})
}

func TestAWrongReadOfEtcdIsNotBlamedOnAWriteAfterATimeout(t *testing.T) {
	const timeout = `"Error":"context deadline exceeded"`
	report := afterTwoWrites(
		etcdTxn("", timeout, etcdPut("x", "4", 0)),
		etcdTxn("", timeout, etcdPut("y", "5", 0)),
		etcdWrite(5, etcdPut("y", "6", 0)),
		etcdList("", 5, 2, "x 1 2 1", "y 6 5 3"),
	)
	ask(t, map[string]question{"an old value": {report, Options{}, "FAIL", "range a..z (line 6) returned"}})
}

func TestAFailOfEtcdSaysWhatTheStoreHeld(t *testing.T) {
	const heldX = `for the key "x", but at revision 3 the store held "2" (version 2, written at revision 3)`
	const deleteX = `{"Type":"delete-operation","Delete":{"Key":"x"}}`
	for request, says := range map[string]string{
		etcdList("", 3, 2, "x 1 2 1", "y 3 3 1"):                                         `returned "1" (version 1, written at revision 2) ` + heldX,
		etcdList("", 3, 1, "y 3 3 1"):                                                    "returned nothing " + heldX,
		etcdList("", 2, 1, "x 1 2 1"):                                                    heldX + "; its response has revision 2, although revision 3 had been returned",
		etcdList(`,"Revision":2`, 3, 2, "x 1 2 1", "y 3 3 1"):                            `for the key "y", but at revision 2 the store held nothing`,
		etcdList(`,"Limit":1`, 3, 1, "x 2 3 2"):                                          "returned the count 1, but the store held 2 such keys at revision 3",
		etcdWrite(3, etcdPut("y", "4", 0)):                                               "returned revision 3, although revision 3 had been returned before its call",
		etcdWrite(3, deleteX):                                                            "returned 0 deleted " + heldX,
		etcdTxn(`{"Key":"x","ExpectedVersion":1}`, `"Revision":4`, etcdPut("y", "4", 0)): "returned a met condition " + heldX,
	} {
		ask(t, map[string]question{request: {afterTwoWrites(request), Options{}, "FAIL", says}})
	}
}

// realEtcdResults unpacks five runs of the robustness tests of etcd 3.7.5, one for each kind of traffic. Each had one member, which was
// killed once, and 20 requests per second. The run Kubernetes drew more stale gets than usual, so that it has reads of the empty key.
//
// In a sixth run, with 200 requests per second, the member was not killed. Its backend was locked for 1 s, so 40 requests timed out.
func realEtcdResults(t *testing.T) (dir string, reports []string) {
	archive, err := zip.OpenReader("testdata/etcd-results.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()

	dir = t.TempDir()
	err = os.CopyFS(dir, archive)
	reports, _ = etcdreport.Below(dir)
	if err != nil || len(reports) != 6 {
		t.Fatalf("found the reports %v, with the error %v", reports, err)
	}
	return dir, reports
}

func TestRealReportsOfEtcdPass(t *testing.T) {
	_, reports := realEtcdResults(t)
	for _, report := range reports {
		r, err := File(t.Context(), report, Options{})
		if err != nil || r.Verdict != "PASS" {
			t.Errorf("%s: got %s with %q and the error %v", report, r.Verdict, r.Reason, err)
		}
	}
}

func TestTheErrorForTheResultsOfEtcdNamesAReport(t *testing.T) {
	dir, reports := realEtcdResults(t)
	_, err := File(t.Context(), dir, Options{})
	if err == nil || !strings.Contains(err.Error(), "pass one, such as "+reports[0]) {
		t.Errorf("got the error %v", err)
	}
}

// withWrongVersion returns the file of a client in which the last entry of its last read has another version, and that entry as it was.
func withWrongVersion(text []byte) (changed []byte, key string, version float64) {
	var records []map[string]any
	var last map[string]any
	for decoder := json.NewDecoder(bytes.NewReader(text)); decoder.More(); {
		var raw map[string]json.RawMessage
		var output map[string]any
		if decoder.Decode(&raw) != nil || json.Unmarshal(raw["Output"], &output) != nil {
			return nil, "", 0
		}
		records = append(records, map[string]any{"ClientId": raw["ClientId"], "Input": raw["Input"], "Call": raw["Call"], "Return": raw["Return"], "Output": output})

		result, _ := output["Range"].(map[string]any)
		entries, _ := result["KVs"].([]any)
		if len(entries) > 0 {
			last = entries[len(entries)-1].(map[string]any)
		}
	}
	if last == nil {
		return nil, "", 0
	}

	version = last["Version"].(float64)
	last["Version"] = version + 1
	changed, _ = json.Marshal(records) // it has just been decoded
	return changed, last["Key"].(string), version
}

func TestAWrongEntryInARealReportOfEtcdIsNamed(t *testing.T) {
	_, reports := realEtcdResults(t)
	planted := 0
	for _, report := range reports {
		for _, file := range etcdreport.Clients(report) {
			text, err := os.ReadFile(file)
			changed, key, version := withWrongVersion(text)
			if err == nil && changed == nil {
				continue
			}
			planted++

			err = errors.Join(err, os.WriteFile(file, changed, 0o600))
			r, checkErr := File(t.Context(), report, Options{})
			err = errors.Join(err, checkErr, os.WriteFile(file, text, 0o600))
			_, held, _ := strings.Cut(r.Reason, fmt.Sprintf("for the key %q, but at revision", key))
			if err != nil || r.Verdict != "FAIL" || !strings.Contains(held, fmt.Sprintf("(version %v,", version)) {
				t.Errorf("%s: got %s with %q and the error %v, want FAIL with the version %v of %s", file, r.Verdict, r.Reason, err, version, key)
			}
		}
	}
	if planted < len(reports) {
		t.Errorf("only %d clients have read a key", planted)
	}
}
