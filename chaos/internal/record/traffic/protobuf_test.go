package traffic

import (
	"bytes"
	"reflect"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"google.golang.org/protobuf/reflect/protoreflect"

	"raftlab/internal/harness/grpc"
	"raftlab/internal/harness/grpc/grpctest"
)

type schema struct{ grpc.Schema }

func (s schema) GRPCMethod(path string) protoreflect.MethodDescriptor { return s.AtPath(path) }

// appendEntries is longer than a name of a message may be.
const appendEntries = "/store.v1.ReplicationBetweenTheMembersOfTheCluster/AppendEntries"

// fieldsOfCall returns what the record has of a request and its reply. Each is the content of one DATA frame.
func fieldsOfCall(t *testing.T, path, request, reply string) (ofRequest, ofReply []Field) {
	methods, err := grpc.ReadFiles(grpctest.Write(t, `enum Kind { HEARTBEAT = 0; ENTRIES = 1; }
		message Append { uint64 term = 1; string leader = 2; sint64 prev_log_index = 3; Kind kind = 4; optional uint64 commit = 5; }
		message Appended { uint64 term = 1; bool success = 2; }
		service ReplicationBetweenTheMembersOfTheCluster { rpc AppendEntries(Append) returns (Appended); }`))
	if err != nil {
		t.Fatal(err)
	}

	frames := func(data string, headers ...string) string {
		var block, frames bytes.Buffer
		encoder := hpack.NewEncoder(&block)
		for i := 0; i < len(headers); i += 2 {
			encoder.WriteField(hpack.HeaderField{Name: headers[i], Value: headers[i+1]})
		}
		framer := http2.NewFramer(&frames, nil)
		framer.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: block.Bytes(), EndHeaders: true})
		framer.WriteData(1, false, []byte(data))
		return frames.String()
	}
	got := recorded(t, func(w *wire) {
		w.Schema = schema{methods}
		w.send(true, http2.ClientPreface, frames(request, ":method", "POST", ":path", path, "content-type", "application/grpc"))
		w.send(false, frames(reply, ":status", "200"))
	}).Messages
	if len(got) != 2 {
		t.Fatalf("got the messages %+v", got)
	}
	return got[0].Fields, got[1].Fields
}

func TestASchemaGivesFieldsTheirNamesTypesAndZeros(t *testing.T) {
	request, reply := fieldsOfCall(t, appendEntries, "\x00\x00\x00\x00\x0a\x08\x07\x12\x02n1\x18\x01\x20\x01", "\x00\x00\x00\x00\x00")

	if want := []Field{{"term", "7"}, {"prev_log_index", "-1"}, {"kind", "ENTRIES"}}; !reflect.DeepEqual(request, want) {
		t.Errorf("the request has %v, want %v", request, want)
	}
	if want := []Field{{"term", "0"}, {"success", "false"}}; !reflect.DeepEqual(reply, want) {
		t.Errorf("the reply has %v, want %v", reply, want)
	}
}

func TestAFieldThatMayBeInALaterFrameIsNotShownAsZero(t *testing.T) {
	_, reply := fieldsOfCall(t, appendEntries, "\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x04\x08\x07")

	if want := []Field{{"term", "7"}}; !reflect.DeepEqual(reply, want) {
		t.Errorf("got %v, want %v", reply, want)
	}
}

func TestAMethodThatTheSchemaLacksKeepsItsNumbers(t *testing.T) {
	request, _ := fieldsOfCall(t, "/raft.Raft/Vote", "\x00\x00\x00\x00\x02\x08\x07", "\x00\x00\x00\x00\x00")

	if want := []Field{{"#1", "7"}}; !reflect.DeepEqual(request, want) {
		t.Errorf("got %v, want %v", request, want)
	}
}
