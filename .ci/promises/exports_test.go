package promises

import (
	"maps"
	"os"
	"strings"
	"testing"
)

// export has what `raftd list --json` has printed, beside the content of its cluster.
var export = sample{name: "export", first: level9, write: func(p project) {
	c := newCluster(p.t, p.dir, randomSubnet(), 1)
	c.start(p.release)
	c.fill(5) // a later level adds locks, which an import skips
	s := stored{Content: c.content(0)}
	p.write("export.json", output(p.t, p.dir, path(p.release, "raftd"), "list", "--json", "--nodes", c.addresses[0]))

	c.close()
	must(p.t, os.RemoveAll(c.data(0)))
	p.writeStored(s)
}}

func TestExportsOfEarlierReleasesAreImportedWhole(t *testing.T) {
	t.Parallel()
	export.each(t, func(t *testing.T, release string) {
		t.Parallel()
		p := export.open(t, release)
		var want stored
		readJSON(t, p.file(storedFile), &want)

		c := newCluster(t, t.TempDir(), randomSubnet(), 1)
		c.start(today)
		output(t, p.dir, path(today, "raftd"), "import", "export.json", "--nodes", c.addresses[0])

		got := c.content(0)
		if len(got) < 100 || !maps.EqualFunc(got, want.Content, equalButForVersions) {
			t.Errorf("the release %s exported\n%v\nand today's raftd imports\n%v", release, want.Content, got)
		}
	})
}

// equalButForVersions compares two results of describe. An import gives each key a new version.
func equalButForVersions(a, b string) bool {
	_, a, _ = strings.Cut(a, " ")
	_, b, _ = strings.Cut(b, " ")
	return a == b
}
