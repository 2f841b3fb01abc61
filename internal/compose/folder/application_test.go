package folder

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func openSection(t *testing.T, section string) (*Folder, error) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ComposeFile), []byte("services: {}\nx-raftlab:\n"+section), 0o644); err != nil {
		t.Fatal(err)
	}
	return Open(dir, "", []string{"client", "nodes"})
}

func TestTheContainerGetsTheVariablesThatTheProjectLacks(t *testing.T) {
	t.Setenv("SHOP_HOST", "proxy")
	f, err := openSection(t, `  load: {api: "id=$RAFTLAB_ID; curl $SHOP_HOST/$id ${SHOP_PORT:-80} $$SHOP_HOST $(date) | awk '{print $1}'"}`)
	want := `id=$RAFTLAB_ID; curl proxy/$id ${SHOP_PORT:-80} $SHOP_HOST $(date) | awk '{print $1}'`
	if err != nil || !f.Application() || f.Load["api"][2] != want {
		t.Errorf("the folder is %+v with the error %v, want the load %s", f, err, want)
	}
}

func TestALoadMayHaveNamedRequestsBesideUnnamedOnes(t *testing.T) {
	t.Setenv("SHOP_HOST", "proxy")
	f, err := openSection(t, "  load:\n    web: ./browse.sh\n    refund:\n      api: [curl, $SHOP_HOST]")
	if err != nil {
		t.Fatal(err)
	}

	refund, written := f.Requests["refund"], f.Written().Requests["refund"]
	if len(f.Load) != 1 || refund.Service != "api" || refund.Command[1] != "proxy" || written.Command[1] != "$SHOP_HOST" {
		t.Errorf("the load is %q, and the requests are %q", f.Load, f.Requests)
	}
}

func TestAWrongSectionOfAnApplicationIsRefusedWithItsCause(t *testing.T) {
	for section, want := range map[string]string{
		"  load: ./buy.sh":                            "load must name the service",
		"  load: [{buy: {api: a}}]":                   "a line such as buy: {api: ./buy.sh} for each",
		"  load: {buy: {api: a, db: b}}":              `the request "buy" must have one service`,
		"  always: {db: psql}":                        "must have one service and its command",
		"  always: {paid: {db: a, api: b}}":           "must have one service and its command",
		"  eventually: [psql]":                        "must have a name for each invariant",
		"  always: {paid: {db: }}":                    "must be a shell string",
		"  load: {api: a}\n  client: c":               "move one of the two into a variant",
		"  always: &a {x: {db: a}}\n  eventually: *a": "in both always and eventually",
	} {
		if _, err := openSection(t, section); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngives the error %v, want %q", section, err, want)
		}
	}
}

func TestAVariantMayTestTheOtherKindOfProject(t *testing.T) {
	for section, application := range map[string]bool{
		"  load: {api: a}\n  always: {x: {db: a}}\n  variants: {other: {client: c, nodes: db}}": false,
		"  client: c\n  nodes: db\n  variants: {other: {load: {api: a}}}":                       true,
	} {
		f, err := openSection(t, section)
		if err == nil {
			f, err = Open(f.Dir, "other", []string{"client", "nodes"})
		}
		if err != nil || f.Application() != application {
			t.Errorf("%s\ngives %+v and the error %v", section, f, err)
		}
	}
}
