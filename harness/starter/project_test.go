package starter

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// read reads a project. Each file is NAME: CONTENT.
func read(t *testing.T, profiles []string, files ...string) (Project, error) {
	t.Helper()
	dir := t.TempDir()
	for _, file := range files {
		name, text, _ := strings.Cut(file, ": ")
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(t.Context(), dir, profiles, nil)
}

func sectionOf(t *testing.T, files ...string) string {
	t.Helper()
	project, err := read(t, nil, files...)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Propose(project.Services, nil)
	if err != nil {
		t.Fatal(err)
	}
	return p.Section("client")
}

func TestThePortComesFromTheResolvedService(t *testing.T) {
	const redis = "{image: redis, command: redis-server --port 7000 --cluster-enabled yes}"
	for name, files := range map[string][]string{
		"extends":  {"compose.yaml: services: {r1: " + redis + ", r2: {extends: {service: r1}}}"},
		"variable": {`compose.yaml: services: {r1: {image: redis, command: "redis-server --port ${RAFTLAB_TEST_PORT:-7000}"}}`},
		"override": {"compose.yaml: services: {r1: {image: redis}}", "compose.override.yaml: services: {r1: " + redis + "}"},
		"include":  {"compose.yaml: include: [more.yml]", "more.yml: services: {r1: " + redis + "}"},
		"env_file": {"compose.yaml: services: {db: {image: postgres, env_file: db.env}}", "db.env: PGPORT=7000"},
	} {
		if section := sectionOf(t, files...); !strings.Contains(section, "\n  port: 7000\n") {
			t.Errorf("%s: want the port 7000 in\n%s", name, section)
		}
	}
}

func TestNoPasswordOfAnotherFileGetsIntoTheSection(t *testing.T) {
	const postgres, redis = "compose.yaml: services: {db: {image: postgres, ", "compose.yaml: services: {db: {image: redis, "
	for want, files := range map[string][]string{
		"SQL_PASSWORD: ${P}":   {postgres + `environment: {POSTGRES_PASSWORD: "${P}"}}}`, ".env: P=secret"},
		"REDIS_PASSWORD: ${P}": {redis + `command: "redis-server --requirepass ${P}"}}`, ".env: P=secret"},
		`SQL_PASSWORD: "" #`: {postgres + "environment: {POSTGRES_PASSWORD: old}}}",
			"compose.override.yaml: services: {db: {environment: {POSTGRES_PASSWORD: secret}}}"},
		`REDIS_PASSWORD: "" #`: {redis + "command: redis-server --requirepass old}}",
			"compose.override.yaml: services: {db: {command: redis-server --requirepass secret}}"},
	} {
		if section := sectionOf(t, files...); !strings.Contains(section, want) || strings.Contains(section, "secret") {
			t.Errorf("want %s, and not the password, in\n%s", want, section)
		}
	}
}

func TestAProjectWhoseServicesAllHaveProfilesNamesThem(t *testing.T) {
	const file = "compose.yaml: services: {db: {image: redis, profiles: [cluster]}}"
	if _, err := read(t, nil, file); err == nil || !strings.Contains(err.Error(), "include db; their profiles are cluster") {
		t.Errorf("without a profile, got %v", err)
	}
	if project, err := read(t, []string{"cluster"}, file); err != nil || len(project.Services) != 1 {
		t.Errorf("with the profile, got %+v and the error %v", project, err)
	}
}
