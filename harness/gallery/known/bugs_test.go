package known

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEachRowNamesSystemsThatExistOrAnObstacle(t *testing.T) {
	table, err := os.ReadFile("bugs.tsv")
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.Split(strings.TrimSpace(string(table)), "\n")[1:] {
		row := strings.Split(line, "\t")
		if len(row) != 7 || strings.Contains(line, "\t\t") {
			t.Fatalf("%q does not have seven fields", line)
		}
		if row[2] == "-" && row[5] == "-" {
			t.Errorf("%s has neither an affected system nor an obstacle", row[0])
		}
		for _, system := range row[2:4] {
			dir, variant, named := strings.Cut(system, ":")
			file, err := os.ReadFile(filepath.Join("..", dir, "docker-compose.yml"))
			if system != "-" && (err != nil || named && !strings.Contains(string(file), "\n    "+variant+":")) {
				t.Errorf("%s: the gallery has no system %s", row[0], system)
			}
		}
	}
}
