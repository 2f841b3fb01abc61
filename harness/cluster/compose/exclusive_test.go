package compose

import "testing"

func TestAProjectIsExclusiveOnlyIfItFixesSomethingForTheWholeMachine(t *testing.T) {
	for config, want := range map[string]string{
		`services: {a: {ports: ["80/tcp", "127.0.0.1::81/tcp", {target: 82}]}}`:          "",
		`{networks: {default: {name: raftlab-any-copy_default}}, volumes: {a: {}, b: }}`: "",
		`services: {a: {container_name: db}}`:                                            "a has a container_name",
		`services: {a: {ports: ["127.0.0.1:8080:80/tcp"]}}`:                              "a publishes the fixed port 8080",
		`services: {a: {ports: [{target: 80, published: 8080}]}}`:                        "a publishes the fixed port 8080",
		`networks: {default: {ipam: {config: [{subnet: 10.1.0.0/24}]}}}`:                 "the network default has a fixed subnet",
		`networks: {outer: {external: true}}`:                                            "the network outer has a fixed name",
		`volumes: {data: {name: data}}`:                                                  "the volume data has a fixed name",
	} {
		if got, err := fixedIn(config); got != want || err != nil {
			t.Errorf("%s: got %q and the error %v, want %q", config, got, err, want)
		}
	}
}
