package composefile

import "testing"

func TestARawEnvFileKeepsDollarsAndQuotes(t *testing.T) {
	t.Parallel()
	dir := write(t, "compose.yaml: services: {api: {image: x, env_file: [{path: a.env, format: raw}]}}", `a.env: A="b$c"`)
	source, err := Locate([]string{dir}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}

	project, err := source.Load(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	got := project.Services["api"].Environment.ToMapping()["A"]
	if got != `"b$c"` {
		t.Errorf("A is %s", got)
	}
}
