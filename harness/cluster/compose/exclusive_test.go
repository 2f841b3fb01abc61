package compose

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestAClusterIsExclusiveOnlyIfItsCopyNeedsSomethingOfTheWholeMachine(t *testing.T) {
	t.Parallel()
	const a = "services: {a: {image: x"
	for config, want := range map[string]string{
		a + `, container_name: db, ports: ["127.0.0.1:8080:80/tcp"]}}`:           "",
		a + ", networks: [outer]}}\nnetworks: {outer: {external: true}}":         "",
		a + "}}\nvolumes: {data: {name: data}}":                                  "",
		a + `, ports: ["80"], command: [--advertise, "localhost:80"]}}`:          "",
		a + `, ports: ["8080:80"], command: [--advertise, "localhost:8080"]}}`:   "a publishes the fixed port 8080",
		a + `, ports: ["8080:80"], environment: {PEER: host.docker.internal}}}`:  "a publishes the fixed port 8080",
		a + "}}\nnetworks: {default: {ipam: {config: [{subnet: 10.1.0.0/24}]}}}": "the project has the fixed subnet 10.1.0.0/24",
	} {
		project := load(t, filepath.Join(t.TempDir(), "compose.yaml"), config)
		got, _, _ := strings.Cut(newCopy(project, Options{}).exclusive(), ",")
		if got != want {
			t.Errorf("%s: got %q, want %q", config, got, want)
		}
	}
}
