package compose

import (
	"testing"

	"raftlab/internal/composefile"
)

func TestAProjectIsExclusiveOnlyIfItFixesSomethingForTheWholeMachine(t *testing.T) {
	t.Parallel()
	const a = "services: {a: {image: x"
	for config, want := range map[string]string{
		a + `, ports: ["80/tcp", "127.0.0.1::81/tcp", {target: 82}]}}`:           "",
		a + "}}\nvolumes: {a: {}, b: }":                                          "",
		a + `, container_name: db}}`:                                             "a has a container_name",
		a + `, ports: ["127.0.0.1:8080:80/tcp"]}}`:                               "a publishes the fixed port 8080",
		a + `, ports: [{target: 80, published: 8080}]}}`:                         "a publishes the fixed port 8080",
		a + `}, b: {image: x, profiles: [tools], container_name: bb}}`:           "",
		a + "}}\nnetworks: {default: {ipam: {config: [{subnet: 10.1.0.0/24}]}}}": "the network default has a fixed subnet",
		a + ", networks: [outer]}}\nnetworks: {outer: {external: true}}":         "the network outer has a fixed name",
		a + "}}\nvolumes: {data: {name: data}}":                                  "the volume data has a fixed name",
	} {
		source, err := composefile.Locate([]string{write(t, "compose.yaml: "+config)}, nil, []string{"COMPOSE_PROJECT_NAME=" + anyCopy})
		if err != nil {
			t.Fatal(err)
		}
		project, err := source.Load(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		if got := (resolved{project}).fixed(); got != want {
			t.Errorf("%s: got %q, want %q", config, got, want)
		}
	}
}
