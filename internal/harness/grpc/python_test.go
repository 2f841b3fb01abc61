package grpc_test

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"raftlab/internal/harness/grpc"
	"raftlab/internal/testenv"
)

// python is the interpreter that sees Debian's python3-grpcio.
const python = "/usr/bin/python3"

// echoInPython returns each request as it is. It first waits as a store does for its commit, which raises an exception without a deadline.
const echoInPython = `
import concurrent.futures, grpc, sys, threading

def echo(request, context):
    committed = threading.Event()
    threading.Timer(0.01, committed.set).start()
    committed.wait(context.time_remaining())
    return request

methods = grpc.method_handlers_generic_handler("store.v1.KV", {"Echo": grpc.unary_unary_rpc_method_handler(echo)})
server = grpc.server(concurrent.futures.ThreadPoolExecutor(1), [methods], compression=grpc.Compression[sys.argv[1]])
port = server.add_insecure_port("127.0.0.1:0")
server.start()
print(port, flush=True)
server.wait_for_termination()
`

func servingInPython(t *testing.T, compression string) grpc.Server {
	command := exec.CommandContext(t.Context(), python, "-c", echoInPython, compression)
	command.Stderr = os.Stderr
	stdout, err := command.StdoutPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = command.Wait() }) // the end of the test kills it

	port, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return at("127.0.0.1:" + strings.TrimSpace(port))
}

func TestAPythonServerThatCompressesAndWaitsUntilTheDeadlineReplies(t *testing.T) {
	testenv.Long(t)
	if err := exec.Command(python, "-c", "import grpc").Run(); err != nil {
		testenv.Require(t, fmt.Errorf("%s lacks grpc; install it with apt-get install python3-grpcio: %w", python, err))
	}

	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()

	for _, compression := range []string{"NoCompression", "Gzip", "Deflate"} {
		server := servingInPython(t, compression)
		for _, text := range []string{"x", strings.Repeat("x", 1<<20)} { // it compresses only what gets shorter
			got, err := server.Call(ctx, echoMethod(t), `{"text":"`+text+`"}`)
			if err != nil || !strings.Contains(string(got.Text), `"text":"`+text+`"`) {
				t.Errorf("%s, %d bytes: got %v %.100s and the error %v", compression, len(text), got.Code, got.Text, err)
			}
		}
	}
}
