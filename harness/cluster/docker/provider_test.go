package docker

import (
	"os"
	"slices"
	"testing"

	"github.com/testcontainers/testcontainers-go"
	tclog "github.com/testcontainers/testcontainers-go/log"
)

// These are from before TestMain, which also connects to the engine.
var (
	firstEnvironment = os.Environ()
	firstLogger      = tclog.Default()
)

func TestAClusterChangesNoSettingOfTheProcess(t *testing.T) {
	startKVD(t, 1)

	for _, variable := range os.Environ() {
		if !slices.Contains(firstEnvironment, variable) {
			t.Errorf("the lab has set %s", variable)
		}
	}
	if tclog.Default() != firstLogger {
		t.Error("the lab has replaced the logger of testcontainers")
	}
}

func TestTheRyukOfTheUserDoesNotTakeANodeForItsOwn(t *testing.T) {
	c, _ := startKVD(t, 1)

	found, err := c.known["n1"].created.Inspect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for label, value := range found.Config.Labels {
		if value == testcontainers.SessionID() {
			t.Errorf("the label %s of the node has the session of the user", label)
		}
	}
	if found.Config.Image != image {
		t.Errorf("the node has the image %s, want %s", found.Config.Image, image)
	}
}
