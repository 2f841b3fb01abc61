package docker

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
)

func TestTheErrorForAPortThatMustBePublishedSaysWhatToWrite(t *testing.T) {
	found := container.InspectResponse{HostConfig: &container.HostConfig{PortBindings: network.PortMap{
		network.MustParsePort("8008/tcp"): {{}}, network.MustParsePort("6379/udp"): {{}}}}}
	if err := checkPublished(found, 8008); err != nil {
		t.Errorf("port 8008 is published, but the error is %v", err)
	}
	if err := checkPublished(found, 6379); err == nil || !strings.Contains(err.Error(), `ports: ["6379"]`) {
		t.Errorf("the error is %v, want one that names the field ports", err)
	}
}
