package guess

import (
	"slices"
	"testing"

	"raftlab/internal/harness/grpc"
	"raftlab/internal/harness/grpc/grpctest"
	"raftlab/linearizability"
)

func TestTheNamesInASchemaGiveItsRequests(t *testing.T) {
	for _, c := range []struct {
		method, fields string
		kind           linearizability.Kind
		want           string // empty for no guess
	}{
		{"GetVal", "string arg = 1;", linearizability.Get, `S/GetVal {"arg":"{key}"}`},
		{"GetLeader", "string key = 1;", linearizability.Get, ""},
		{"Get", "int32 key = 1;", linearizability.Get, ""},
		{"Get", "enum C { C_STALE = 0; C_LINEARIZABLE = 1; } bytes key = 1; C c = 2;", linearizability.Get, `S/Get {"key":"{key64}","c":"C_LINEARIZABLE"}`},
		{"Get", "enum C { NON_LINEARIZABLE = 0; LINEARIZABLE = 1; } string key = 1; C c = 2;", linearizability.Get, `S/Get {"key":"{key}","c":"LINEARIZABLE"}`},
		{"Get", "string key = 1; bool allow_non_linearizable = 2;", linearizability.Get, `S/Get {"key":"{key}"}`},
		{"Set", "string key = 1; string value = 2; bool is_delete = 3;", linearizability.Put, `S/Set {"key":"{key}","value":"{value}"}`},
		{"Set", "string key = 1; string value = 2; bool is_delete = 3;", linearizability.Delete, `S/Set {"key":"{key}","is_delete":true}`},
		{"Put", "message P { string k = 1; string v = 2; } P pair = 1;", linearizability.Put, `S/Put {"pair":{"k":"{key}","v":"{value}"}}`},
		{"Replicate", "uint64 term = 1; string op = 2; string key = 3; string value = 4;", linearizability.Put, ""},
	} {
		schema, err := grpc.ReadFiles(grpctest.Write(t, "message M {"+c.fields+"} service S { rpc "+c.method+"(M) returns (M); }"))
		if err != nil {
			t.Fatal(err)
		}

		if got := Requests(schema, c.kind); !slices.Equal(got, []string{c.want}) && (c.want != "" || got != nil) {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
