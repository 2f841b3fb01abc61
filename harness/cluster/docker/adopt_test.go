package docker

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
)

func TestTheErrorForAPortThatMustBePublishedSaysWhatToWrite(t *testing.T) {
	found := container.InspectResponse{HostConfig: &container.HostConfig{PortBindings: network.PortMap{
		network.MustParsePort("8008/tcp"): {{}}, network.MustParsePort("6379/udp"): {{}}}}}
	if err := new(engine).checkPublished(found, 8008); err != nil {
		t.Errorf("port 8008 is published, but the error is %v", err)
	}
	if err := new(engine).checkPublished(found, 6379); err == nil || !strings.Contains(err.Error(), `ports: ["6379"]`) {
		t.Errorf("the error is %v, want one that names the field ports", err)
	}
}

func TestAContainerWithOnlyTheLabelsOfItsImageIsNoReplica(t *testing.T) {
	labels := map[string]string{composeProject: "shop", composeService: "n1", composeVersion: "2.40.3"}
	ofImage := isReplica(labels)

	labels[composeNumber] = "1"
	ofCompose := isReplica(labels)
	if ofImage || !ofCompose {
		t.Errorf("a container of docker run is a replica: %v; one of docker compose up: %v", ofImage, ofCompose)
	}
}

func TestAPortOnTheLoopbackOfARemoteEngineIsRefused(t *testing.T) {
	ports := network.PortMap{network.MustParsePort("80"): {{HostIP: netip.MustParseAddr("127.0.0.1")}}}
	found := container.InspectResponse{HostConfig: &container.HostConfig{PortBindings: ports}}
	for host, refused := range map[string]bool{"ssh://me@far.invalid": true, "tcp://localhost:2375": false} {
		if err := (&engine{host: host}).checkPublished(found, 80); (err != nil) != refused {
			t.Errorf("with %s, the error is %v", host, err)
		}
	}
}
