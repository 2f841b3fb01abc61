//go:build live

package live

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

func TestHTTP2WithoutTLS(t *testing.T) {
	t.Parallel()
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)

	server := httptest.NewUnstartedServer(shop())
	server.Config.Protocols = &protocols
	server.Start()
	defer server.Close()
	r := newRelay(t, "h2c", server.Listener.Addr().String())
	client := &http.Client{Transport: &http.Transport{Protocols: &protocols}}

	for range 2 { // the second time, the headers come from the table of HPACK
		fetch(client, "POST", "http://"+r.address+"/orders?token="+password, strings.NewReader(`{"id":123456701}`))
		fetch(client, "DELETE", "http://"+r.address+"/orders/123456702", nil)
		r.expect("POST /orders | durable …", "201 to POST /orders | reply durable id=1", "DELETE /orders/ID | durable id=2",
			"204 to DELETE /orders/ID | reply empty durable id=2")
	}
}

func TestGRPC(t *testing.T) {
	t.Parallel()
	server := grpc.NewServer()
	defer server.Stop()

	status := health.NewServer()
	grpc_health_v1.RegisterHealthServer(server, status)
	pay := func(_ any, _ context.Context, decode func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
		return &emptypb.Empty{}, decode(&wrapperspb.Int64Value{})
	}
	server.RegisterService(&grpc.ServiceDesc{ServiceName: "shop.v1.Orders",
		Methods: []grpc.MethodDesc{{MethodName: "Pay", Handler: pay}}}, nil)

	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go server.Serve(listener)
	r := newRelay(t, "grpc", listener.Addr().String())
	conn := must(grpc.NewClient("passthrough:///"+r.address, grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", password)

	for range 2 {
		check(conn.Invoke(ctx, "/shop.v1.Orders/Pay", wrapperspb.Int64(123456701), &emptypb.Empty{}))
		r.expect("/shop.v1.Orders/Pay | durable …", "reply to /shop.v1.Orders/Pay | reply empty durable id=1")
	}

	client := grpc_health_v1.NewHealthClient(conn)
	mustFail(client.Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: "123456702"}))
	r.expect("error reply to /grpc.health.v1.Health/Check | reply id=2")

	watch := must(client.Watch(ctx, &grpc_health_v1.HealthCheckRequest{}))
	must(watch.Recv())
	status.Shutdown()
	must(watch.Recv())
	r.expect("reply to /grpc.health.v1.Health/Watch | reply", "message of /grpc.health.v1.Health/Watch")
}
