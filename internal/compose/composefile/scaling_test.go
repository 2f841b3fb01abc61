package composefile

import (
	"os"
	"path/filepath"
	"testing"

	"raftlab/internal/backend/containers"
)

func TestOnlyReplicasOrAVariableForThemPromiseASecondCopy(t *testing.T) {
	for fields, want := range map[string]containers.Scaling{
		`deploy: {replicas: 2}`:               containers.Scales,
		`deploy: {replicas: "${WORKERS:-1}"}`: containers.Scales,
		`scale: "${WORKERS:-1}"`:              containers.Scales,
		`deploy: {replicas: 1}`:               containers.Unsaid,
		`ports: ["80"]`:                       containers.Unsaid,
		`volumes: [".:/app", "./a:/a:ro"]`:    containers.Unsaid,
		`volumes: ["./data:/data"]`:           containers.Single,
		`ports: ["8080:80"]`:                  containers.Single,
		`container_name: worker`:              containers.Single,
	} {
		source := Source{Files: []string{filepath.Join(t.TempDir(), "compose.yml")}}
		if err := os.WriteFile(source.Files[0], []byte("services: {worker: {image: app, "+fields+"}}"), 0o644); err != nil {
			t.Fatal(err)
		}
		project, err := source.Load(t.Context())
		if err != nil {
			t.Fatal(err)
		}

		if got := source.Scalings(project)["worker"]; got != want {
			t.Errorf("%s has the scaling %d, want %d", fields, got, want)
		}
	}
}
