package images

import (
	"context"
	"fmt"
	"path"
	"strings"

	"raftlab/internal/compose/projectcopy"
)

// ReadName is the name that Read gives to its copy.
const ReadName = "raftlab-copy"

// Read lets the engine copy a file or a directory of its machine into the directory `to`, through a container of the image. The error is
// ErrTooLarge above sizeMax bytes.
func (i Image) Read(ctx context.Context, f projectcopy.Folder, to string, sizeMax int64) error {
	const place = "/" + ReadName
	field := func(name, value string) string { // the option is a line of CSV
		return fmt.Sprintf(`"%s=%s"`, name, strings.ReplaceAll(value, `"`, `""`))
	}

	create := []string{"--mount=type=bind,readonly,target=" + place + "," + field("source", f.Path)}
	for _, name := range f.Without { // an empty volume hides it
		create = append(create, "--mount=type=volume,volume-nocopy,"+field("target", path.Join(place, name)))
	}

	var d docker
	return d.withContainer(ctx, append(create, i.ID), func(container string) error {
		return d.unpackOutput(ctx, to, sizeMax, "cp", container+":"+place, "-")
	})
}
