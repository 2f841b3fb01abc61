package composefile

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyReplicasOrAVariableForThemPromiseASecondCopy(t *testing.T) {
	for fields, want := range map[string]Scaling{
		`deploy: {replicas: 2}`:               Scales,
		`deploy: {replicas: "${WORKERS:-1}"}`: Scales,
		`scale: "${WORKERS:-1}"`:              Scales,
		`deploy: {replicas: 1}`:               Unsaid,
		`ports: ["80"]`:                       Unsaid,
		`volumes: [".:/app", "./a:/a:ro"]`:    Unsaid,
		`volumes: ["./data:/data"]`:           Single,
		`ports: ["8080:80"]`:                  Single,
		`container_name: worker`:              Single,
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
