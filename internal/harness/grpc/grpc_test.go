package grpc_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	grpcgo "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"raftlab/harness/attempt"
	"raftlab/internal/harness/grpc"
	"raftlab/internal/harness/grpc/grpctest"
)

const echo = `
import "google/protobuf/empty.proto";
enum Err { OK = 0; NO_KEY = 1; }
message Text { string text = 1; Err err = 2; bytes raw = 3; uint64 log_index = 4; }
service KV {
  rpc Echo(Text) returns (Text);
  rpc Ping(google.protobuf.Empty) returns (google.protobuf.Empty);
  rpc Watch(Text) returns (stream Text);
}`

func at(address string) grpc.Server {
	return grpc.Server{Dial: new(net.Dialer).DialContext, Address: address}
}

func echoMethod(t *testing.T) grpc.Method {
	schema, err := grpc.ReadFiles(grpctest.Write(t, echo))
	if err != nil {
		t.Fatal(err)
	}
	m, err := schema.Find("KV/Echo")
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func serving(t *testing.T, handle grpctest.Handler, options ...grpcgo.ServerOption) grpc.Server {
	return at(grpctest.Server{Proto: grpctest.Write(t, echo), Handle: handle, Options: options}.Start(t))
}

func echoing(_ context.Context, _ string, request map[string]any) (string, error) {
	return fmt.Sprintf(`{"text":%q}`, request["text"]), nil
}

func TestAReplyHasItsZeroValuesAndTheNamesOfTheFile(t *testing.T) {
	got, err := serving(t, echoing).Call(t.Context(), echoMethod(t), `{"text":"a b"}`)

	if want := `{"text":"a b","err":"OK","raw":"","log_index":"0"}`; err != nil || got.Code != grpc.OK || string(got.Text) != want {
		t.Errorf("got %v %s and the error %v", got.Code, got.Text, err)
	}
}

func TestEachCodeArrivesWithItsNameAndItsText(t *testing.T) {
	server := serving(t, func(_ context.Context, _ string, request map[string]any) (string, error) {
		var code codes.Code
		if err := code.UnmarshalJSON(fmt.Appendf(nil, "%q", request["text"])); err != nil {
			return "", err
		}
		return "", status.Error(code, "100% über\nall")
	})

	m := echoMethod(t)
	for _, name := range grpc.CodeNames[1:] {
		got, err := server.Call(t.Context(), m, fmt.Sprintf(`{"text":%q}`, name))
		if err != nil || got.Code.String() != name || string(got.Text) != "100% über\nall" {
			t.Errorf("for %s, got %v %q and the error %v", name, got.Code, got.Text, err)
		}
	}
}

func TestAMessageMayExceedEveryWindow(t *testing.T) {
	text := strings.Repeat("x", 1<<20)
	for _, options := range [][]grpcgo.ServerOption{nil, {grpcgo.StaticStreamWindowSize(1 << 17), grpcgo.StaticConnWindowSize(1 << 16)}} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		got, err := serving(t, echoing, options...).Call(ctx, echoMethod(t), `{"text":"`+text+`"}`)
		cancel()

		if err != nil || !strings.Contains(string(got.Text), text) {
			t.Errorf("got %v with %d bytes, and the error %v", got.Code, len(got.Text), err)
		}
	}
}

func TestMetadataReachesTheServer(t *testing.T) {
	server := serving(t, func(ctx context.Context, _ string, _ map[string]any) (string, error) {
		return fmt.Sprintf(`{"text":%q}`, metadata.ValueFromIncomingContext(ctx, "authorization")[0]), nil
	})
	server.Metadata = http.Header{"Authorization": {"Bearer t"}}

	if got, err := server.Call(t.Context(), echoMethod(t), "{}"); !strings.Contains(string(got.Text), "Bearer t") {
		t.Errorf("got %s and the error %v", got.Text, err)
	}
}

func TestTheServerGetsTheDeadlineOfACall(t *testing.T) {
	deadlines := make(chan time.Time, 1)
	server := serving(t, func(ctx context.Context, _ string, _ map[string]any) (string, error) {
		deadline, _ := ctx.Deadline()
		deadlines <- deadline
		return "{}", nil
	})

	for _, timeout := range []time.Duration{10 * time.Minute, 1000 * time.Hour} {
		sent := time.Now().Add(timeout)
		ctx, cancel := context.WithDeadline(t.Context(), sent)
		_, err := server.Call(ctx, echoMethod(t), "{}")
		cancel()
		if err != nil {
			t.Fatal(err)
		}

		if got := <-deadlines; got.Before(sent) || got.After(sent.Add(timeout/2)) {
			t.Errorf("with a timeout of %v, the server's deadline differs by %v", timeout, got.Sub(sent))
		}
	}
}

// overdue is a context whose deadline has passed, but whose timer has not fired yet.
type overdue struct{ context.Context }

func (overdue) Deadline() (time.Time, bool) { return time.Unix(1, 0), true }

func TestARefusalAfterTheDeadlineIsNoReply(t *testing.T) {
	server := serving(t, func(context.Context, string, map[string]any) (string, error) {
		return "", status.Error(codes.Unavailable, "gave up")
	})
	server.Metadata = http.Header{"Grpc-Timeout": {"1H"}}
	server.Dial = func(_ context.Context, network, address string) (net.Conn, error) { return net.Dial(network, address) }

	if got, err := server.Call(overdue{t.Context()}, echoMethod(t), "{}"); !errors.Is(err, attempt.ErrNoReply) {
		t.Errorf("got %v and the error %v", got.Code, err)
	}
}

// compressor replaces each reply of a server.
type compressor struct {
	name  string
	write func(w io.Writer, message []byte) error
}

func (c compressor) Type() string                         { return c.name }
func (c compressor) Do(w io.Writer, message []byte) error { return c.write(w, message) }

func compressing(t *testing.T, c compressor) grpc.Server {
	//lint:ignore SA1019 only this option compresses without the client's consent, and stores use it
	return serving(t, echoing, grpcgo.RPCCompressor(c))
}

func writeGzip(w io.Writer, message []byte) error {
	packer, _ := gzip.NewWriterLevel(w, gzip.BestSpeed)
	_, err := packer.Write(message)
	return errors.Join(err, packer.Close())
}

func TestACompressedReplyIsDecoded(t *testing.T) {
	got, err := compressing(t, compressor{"gzip", writeGzip}).Call(t.Context(), echoMethod(t), `{"text":"a b"}`)

	if err != nil || !strings.Contains(string(got.Text), `"text":"a b"`) {
		t.Errorf("got %s and the error %v", got.Text, err)
	}
}

func TestAReplyThatCannotBeDecodedIsNoReply(t *testing.T) {
	var megabyte bytes.Buffer
	if err := writeGzip(&megabyte, make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	writing := func(data []byte) func(io.Writer, []byte) error {
		return func(w io.Writer, _ []byte) error {
			_, err := w.Write(data)
			return err
		}
	}

	for want, c := range map[string]compressor{
		`compressed with "lz4"`: {"lz4", writeGzip},
		"not valid deflate":     {"deflate", writeGzip},
		"larger than 128 MiB":   {"gzip", writing(bytes.Repeat(megabyte.Bytes(), 129))},
	} {
		_, err := compressing(t, c).Call(t.Context(), echoMethod(t), `{"text":"a"}`)
		if !errors.Is(err, attempt.ErrNoReply) || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}

func TestACallThatEndsAtTheServerMayHaveTakenEffect(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	server := serving(t, func(ctx context.Context, _ string, _ map[string]any) (string, error) {
		cancel()
		<-ctx.Done()
		return "", ctx.Err()
	})

	if _, err := server.Call(ctx, echoMethod(t), "{}"); !errors.Is(err, attempt.ErrNoReply) {
		t.Errorf("got the error %v", err)
	}
}

func TestAnUnreadableReplyHasNoCodeThatCouldBeDeclaredAsARefusal(t *testing.T) {
	withBytes := grpctest.Write(t, strings.Replace(echo, "string text", "bytes text", 1))
	noUTF8 := func(context.Context, string, map[string]any) (string, error) { return `{"text":"/w=="}`, nil }
	server := at(grpctest.Server{Proto: withBytes, Handle: noUTF8}.Start(t))

	if got, err := server.Call(t.Context(), echoMethod(t), "{}"); !errors.Is(err, attempt.ErrNoReply) {
		t.Errorf("got %v %s and the error %v", got.Code, got.Text, err)
	}
}

func TestACallWithoutAConnectionHasNotTakenEffect(t *testing.T) {
	server := grpc.Server{Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("refused") }}

	if _, err := server.Call(t.Context(), echoMethod(t), "{}"); err == nil || errors.Is(err, attempt.ErrNoReply) {
		t.Errorf("got the error %v", err)
	}
}

func TestAServerOfHTTP1IsNamedAsOneWithoutGRPC(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()

	_, err := at(server.Listener.Addr().String()).Call(t.Context(), echoMethod(t), "{}")
	if !strings.Contains(fmt.Sprint(err), "doesn't serve gRPC") {
		t.Errorf("got the error %v", err)
	}
}

func TestReflectionFindsTheMethodsInBothVersions(t *testing.T) {
	for _, version := range []string{"v1", "v1alpha"} {
		server := at(grpctest.Server{Proto: grpctest.Write(t, echo), Reflection: version}.Start(t))

		schema, err := server.Reflect(t.Context())
		if err != nil || len(schema) != 3 || schema[1].Input().FullName() != "google.protobuf.Empty" {
			t.Errorf("%s: got %d methods and the error %v", version, len(schema), err)
		}
	}
}

func TestAServerWithoutReflectionSaysSo(t *testing.T) {
	if _, err := serving(t, echoing).Reflect(t.Context()); !errors.Is(err, grpc.ErrNoReflection) {
		t.Errorf("got the error %v", err)
	}
}

// readProject writes files, and reads those that are listed.
func readProject(t *testing.T, files map[string]string, listed ...string) (grpc.Schema, error) {
	t.Chdir(t.TempDir())
	for path, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return grpc.ReadFiles(listed...)
}

func TestFilesAreReadAsProjectsKeepThem(t *testing.T) {
	const (
		proto3  = `syntax = "proto3"; `
		message = `message M { string key = 1; } `
		service = `service KV { rpc Get(M) returns (M); } `
	)
	for name, files := range map[string]map[string]string{
		"an import from a root above": {"p/kv/kv.proto": proto3 + `import "kv/m.proto"; ` + service, "p/kv/m.proto": proto3 + message},
		"a public import": {
			"p/kv/kv.proto": proto3 + `import "gone.proto"; import "a.proto"; ` + service,
			"p/kv/a.proto":  proto3 + `import "gone.proto"; import public "m.proto";`, "p/kv/m.proto": proto3 + message,
		},
		"options from a missing import": {"p/kv/kv.proto": proto3 + `import "google/api/annotations.proto"; ` + message +
			`service KV { rpc Get(M) returns (M) { option (google.api.http) = { get: "/kv/{key}" }; } }`},
		"an option of its own": {"p/kv/kv.proto": proto3 + `import "google/protobuf/descriptor.proto"; ` +
			`extend google.protobuf.FieldOptions { bool secret = 50000; } message M { string key = 1 [(secret) = true]; } ` + service},
		"aliases, a map and an optional field": {"p/kv/kv.proto": proto3 + `enum E { option allow_alias = true; A = 0; B = 0; } ` +
			`message M { optional string key = 1; map<string, E> es = 2; } ` + service},
		"proto2":     {"p/kv/kv.proto": `syntax = "proto2"; message M { required string key = 1; optional int32 n = 2 [default = 7]; } ` + service},
		"an edition": {"p/kv/kv.proto": `edition = "2023"; ` + message + service},
		"edition 2024": {"p/kv/kv.proto": "// A store.\n" + `edition = "2024"; import option "gone.proto"; ` +
			`option features.enforce_naming_style = STYLE_LEGACY; option features.(pb.go).api_level = API_OPEN; ` +
			`export /* for clients */ message M { local enum E { A = 0; } string key = 1; E local = 2; } ` + service},
		"edition 2026": {"p/kv/kv.proto": `edition = "2026"; export ` + message + service},
		"a field named like its type": {"p/kv/kv.proto": proto3 + `enum Err { OK = 0; } message entry {} ` +
			`message M { string key = 1; Err Err = 2; repeated entry entry = 3; } ` + service},
		"an import by the path of its module": {
			"p/kv/kv.proto": proto3 + `import "example.com/team/store/types/m.proto"; ` + service, "p/types/m.proto": proto3 + message,
			"p/kv/m.proto": proto3 + "message Other {}",
		},
		"an import with the name of its importer": {"p/kv/kv.proto": proto3 + `import "kv.proto"; ` + service, "p/kv.proto": proto3 + message},
		"one file under two names": {
			"p/kv/kv.proto": proto3 + `import "m.proto"; import "a.proto"; ` + service,
			"p/kv/a.proto":  proto3 + `import "store/kv/m.proto"; message A { M m = 1; }`, "p/kv/m.proto": proto3 + message,
		},
		"a missing import that ends like an invalid file": {
			"p/kv/kv.proto": proto3 + `import "google/api/http.proto"; ` + message + service, "p/http.proto": "no schema",
		},
		"a type from a missing import that no method needs": {"p/kv/kv.proto": proto3 + `import "google/rpc/status.proto"; ` +
			`message Event { google.rpc.Status status = 1; map<string, google.rpc.Status> more = 2; } ` + message + service},
		"a type behind a missing public import": {
			"p/kv/kv.proto": proto3 + `import "a.proto"; message Event { Gone gone = 1; } ` + message + service,
			"p/kv/a.proto":  proto3 + `import public "gone.proto";`,
		},
		"Latin-1": {"p/kv/kv.proto": proto3 + "// Schl\xfcssel\n" + message + service},
		"Windows": {"p/kv/kv.proto": "\ufeff" + proto3 + "\r\n// a comment\r\n" + message + "\r\n" + service},
	} {
		schema, err := readProject(t, files, "p/kv/kv.proto")
		var get grpc.Method
		if err == nil {
			get, err = schema.Find("KV/Get")
		}
		if err == nil {
			_, err = get.Encode(`{"key":"k"}`)
		}
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestTheNamesInAMapOrAWellKnownTypeAreNotChecked(t *testing.T) {
	schema, err := grpc.ReadFiles(grpctest.Write(t, `import "google/protobuf/struct.proto";
		message Inner { map<string, string> stats = 1; google.protobuf.Struct more = 2; } message M { Inner raft = 1; }
		service KV { rpc Status(M) returns (M); }`))
	if err != nil {
		t.Fatal(err)
	}

	m := schema[0]
	if err := errors.Join(m.CheckPath([]string{"raft", "stats", "term"}), m.CheckPath([]string{"raft", "more", "term"}), schema.CheckName("term")); err != nil {
		t.Error(err)
	}
	if m.CheckPath([]string{"raft", "term"}) == nil {
		t.Error("a field that Inner lacks was accepted")
	}
}

func TestAnImportMayBeAnotherListedFile(t *testing.T) {
	files := map[string]string{
		"a/kv.proto": `syntax = "proto3"; import "m.proto"; service KV { rpc Get(M) returns (M); }`, "b/m.proto": `syntax = "proto3"; message M {}`,
	}

	if _, err := readProject(t, files, "a/kv.proto"); !strings.Contains(fmt.Sprint(err), "not found, so list their files too: m.proto") {
		t.Errorf("without it, got the error %v", err)
	}
	if _, err := readProject(t, files, "a/kv.proto", "b/m.proto"); err != nil {
		t.Error(err)
	}
}

func TestAMissingImportRefusesOnlyTheMethodsThatNeedIt(t *testing.T) {
	schema, err := grpc.ReadFiles(grpctest.Write(t, `import "google/rpc/status.proto";
		message M {} message Inner { google.rpc.Status status = 1; } message Outer { repeated Inner inner = 1; }
		service KV { rpc Get(M) returns (M); rpc Deep(M) returns (Outer); rpc Direct(google.rpc.Status) returns (M); }`))
	if err != nil {
		t.Fatal(err)
	}

	if _, err := schema.Find("KV/Get"); err != nil {
		t.Error(err)
	}
	for _, name := range []string{"KV/Deep", "KV/Direct"} {
		want := name + " needs the unknown type google.rpc.Status; these imports were not found, so list their files too: google/rpc/status.proto"
		if _, err := schema.Find(name); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("for %s, got the error %v", name, err)
		}
	}
}

func TestAnUnknownTypeWithoutAMissingImportIsRefusedAtItsLine(t *testing.T) {
	_, err := grpc.ReadFiles(grpctest.Write(t, "message M {} message Event { Typo typo = 1; } service KV { rpc Get(M) returns (M); }"))

	if !strings.Contains(fmt.Sprint(err), "kv.proto:3:30: field store.v1.Event.typo: unknown type Typo") {
		t.Errorf("got the error %v", err)
	}
}

func TestTheFeaturesOfALaterEditionDecideTheEncoding(t *testing.T) {
	schema, err := readProject(t, map[string]string{"kv.proto": `edition = "2024"; option features.field_presence = IMPLICIT;
		message M { int32 implicit = 1; int32 explicit = 2 [features.field_presence = EXPLICIT]; repeated int32 packed = 3; }
		service KV { rpc Get(M) returns (M); }`}, "kv.proto")
	if err != nil {
		t.Fatal(err)
	}

	if got, err := schema[0].Encode(`{"implicit":0,"explicit":0,"packed":[7]}`); string(got) != "\x10\x00\x1a\x01\x07" {
		t.Errorf("got %x and the error %v", got, err)
	}
}

func TestAFileBeyondTheSizeLimitIsRefused(t *testing.T) {
	path := grpctest.Write(t, echo)
	if err := os.Truncate(path, 3<<30); err != nil {
		t.Fatal(err)
	}

	if _, err := grpc.ReadFiles(path); !strings.Contains(fmt.Sprint(err), "larger than 16 MiB") {
		t.Errorf("got the error %v", err)
	}
}

func TestReflectionFindsAStoreInThePackageGRPC(t *testing.T) {
	path := filepath.Join(t.TempDir(), "kv.proto")
	text := `syntax = "proto3"; package grpc; enum Err { OK = 0; } message M { Err Err = 1; } service KV { rpc Get(M) returns (M); }`
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}

	schema, err := at(grpctest.Server{Proto: path, Reflection: "v1"}.Start(t)).Reflect(t.Context())
	if err != nil || len(schema) != 1 {
		t.Errorf("got %d methods and the error %v", len(schema), err)
	}
}

func TestFilesThatImportEachOtherAreRefused(t *testing.T) {
	_, err := readProject(t, map[string]string{"a.proto": `import "b.proto";`, "b.proto": `import "a.proto";`}, "a.proto")

	if !strings.Contains(fmt.Sprint(err), "a.proto imports itself") {
		t.Errorf("got the error %v", err)
	}
}

func TestAServiceInTwoPackagesNeedsItsPackage(t *testing.T) {
	const rest = `message M {} service KV { rpc Get(M) returns (M); }`
	schema, err := readProject(t, map[string]string{"1.proto": "package v1; " + rest, "2.proto": "package v2; " + rest}, "1.proto", "2.proto", "1.proto")
	if err != nil {
		t.Fatal(err)
	}

	if _, err := schema.Find("KV/Get"); !strings.Contains(fmt.Sprint(err), "write v1.KV/Get or v2.KV/Get") {
		t.Errorf("got the error %v", err)
	}
	if m, err := schema.Find("v2.KV/Get"); err != nil || m.FullName() != "v2.KV.Get" {
		t.Errorf("with the package, got the error %v", err)
	}
}
