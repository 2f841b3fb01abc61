package main

import (
	"os"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/commands/clitest"
	"raftlab/chaos/internal/commands/initcmd"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/launch"
)

const (
	storeProto = `syntax = "proto3"; message Pair { string key = 1; string value = 2; }
		service KV { rpc Get(Pair) returns (Pair); rpc Put(Pair) returns (Pair); rpc Watch(Pair) returns (stream Pair); }`
	peersProto = `syntax = "proto3"; message Vote { uint64 term = 1; } service Raft { rpc RequestVote(Vote) returns (Vote); }`
)

func TestInitListsEachProtoFileOfTheStoreOnceAndNoRequestYet(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{
		"deploy/compose.yaml": initcmd.ExampleCluster, "deploy/Dockerfile": "FROM scratch", ".git/HEAD": "",
		"my api/kv.proto": storeProto, "server/kv.proto": storeProto, "node_modules/raft.proto": peersProto, "old.proto": "message {",
	})
	got := typed("init --write-only deploy")

	f, err := launch.OpenFolder("./deploy")
	if err != nil || !f.HTTP.IsGRPC() || len(f.HTTP.Fields) != 1 || !slices.Equal(f.HTTP.Fields["proto"].Values, []string{"../my api/kv.proto"}) {
		t.Fatalf("got %+v, the error %v and the section %+v", got, err, f)
	}
	if !strings.Contains(got.stdout, "old.proto:1:9: syntax error") {
		t.Errorf("init is silent about the invalid file: %s", got.stdout)
	}
	if got := typed("run no-faults --system ./deploy --dry-run"); got.code != verdict.ExitPass {
		t.Errorf("the lab refuses the section: %+v", got)
	}
}

func TestInitKeepsHTTPIfOnlyTheNodesSpeakGRPC(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"compose.yaml": initcmd.ExampleCluster, "Dockerfile": "FROM scratch", "raft.proto": peersProto})

	if got := typed("init"); !strings.Contains(got.stdout, "describe your store's requests under http") {
		t.Errorf("got %+v", got)
	}
}

func TestInitWithALanguageReplacesTheFieldGRPCByATemplate(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"compose.yaml": initcmd.ExampleCluster, "Dockerfile": "FROM scratch"})
	typed("init --write-only --protocol grpc")
	got := typed("init --language go")

	client, _ := os.ReadFile("raftlab-client.go")
	f, err := launch.OpenFolder(".")
	if got.code != verdict.ExitPass || err != nil || f.HTTP != nil || !strings.Contains(string(client), "grpc.NewClient(") {
		t.Errorf("got %+v, the error %v and the client %.900s", got, err, client)
	}
}

func TestAMistakeInTheFieldGRPCIsRefusedWithItsLine(t *testing.T) {
	const section = `
x-raftlab:
  grpc:
    proto: kv.proto
    get: KV/Get {"key":"{key}"}
    put: KV/Put {"key":"{key}","value":"{value}"}
`
	for _, c := range []struct{ old, changed, want string }{
		{"kv.proto", "gone.proto", ": proto: open gone.proto"},
		{"kv.proto", "bad.proto", ": proto: bad.proto:1:9: syntax error"},
		{"KV/Get", "KV/Read", ": get: there is no method KV/Read"},
		{"KV/Get", "KV/Watch", ": get: KV/Watch is a streaming method"},
		{`"value":`, `"vaule":`, `: put: Pair has no field "vaule"; did you mean value?`},
		{`"value":`, `"value": `, "put the request in single quotes"},
		{"proto:", "protos:", `: grpc has the unknown field "protos"; did you mean proto?`},
		{"  grpc:", "  http:", ": proto has no effect below http"},
		{"  grpc:", "  http: {}\n  grpc:", ": clients use either http or grpc"},
	} {
		compose := initcmd.ExampleCluster + strings.Replace(section, c.old, c.changed, 1)
		clitest.EnterFiles(t, map[string]string{"compose.yaml": compose, "Dockerfile": "FROM scratch", "kv.proto": storeProto, "bad.proto": "message {"})

		got := typed("run no-faults --system . --dry-run")
		said := strings.Join(strings.Fields(got.stderr), " ")
		if got.code != verdict.ExitUsage || !strings.Contains(said, c.want) || !strings.Contains(said, "line ") {
			t.Errorf("with %s, got %+v", c.changed, got)
		}
	}
}

func TestAProtoFileThatIsFixedAfterInitNeedsNoFlag(t *testing.T) {
	for _, first := range []string{"init --write-only", "init --write-only --protocol grpc"} {
		invalid := strings.Replace(storeProto, "= 1;", "= 1", 1)
		clitest.EnterFiles(t, map[string]string{"compose.yaml": initcmd.ExampleCluster, "Dockerfile": "FROM scratch", "kv.proto": invalid})
		said := typed(first).stdout
		if err := os.WriteFile("kv.proto", []byte(storeProto), 0o644); err != nil {
			t.Fatal(err)
		}

		got := typed("init --write-only")
		file := fileText(t, "compose.yaml")
		if !strings.Contains(said, "syntax error") || got.code != verdict.ExitPass || !strings.Contains(file, "proto: [kv.proto]") {
			t.Errorf("%s said %s; then got %+v and the file\n%s", first, said, got, file)
		}
	}
}

func TestProtocolReplacesTheGuessFromAnInvalidProtoFile(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{"compose.yaml": initcmd.ExampleCluster, "Dockerfile": "FROM scratch", "raft.proto": peersProto + "{"})
	typed("init --write-only")

	if got := typed("init --protocol http"); !strings.Contains(got.stdout, "describe your store's requests under http") {
		t.Errorf("got %+v", got)
	}
}

func TestAnInvalidProtoFileDoesNotHideTheStoresFileInTheModule(t *testing.T) {
	clitest.EnterFiles(t, map[string]string{
		"go.mod": "module kv\n", "api/kv.proto": storeProto,
		"deploy/compose.yaml": initcmd.ExampleCluster, "deploy/Dockerfile": "FROM scratch", "deploy/raft.proto": peersProto + "{",
	})
	t.Chdir("deploy")
	got := typed("init --write-only")

	if file := fileText(t, "compose.yaml"); !strings.Contains(file, "proto: [../api/kv.proto]") {
		t.Errorf("got %+v and the file\n%s", got, file)
	}
}
