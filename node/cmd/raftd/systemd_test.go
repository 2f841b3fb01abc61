package main

import (
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestTheSystemdUnitListensOnLoopbackWithAnAbsoluteDataDirectory(t *testing.T) {
	unit, defaults := string(read(t, "../../deploy/systemd/raftd.service")), string(read(t, "../../deploy/systemd/raftd.default"))
	line := regexp.MustCompile(`(?m)^ExecStart=/usr/bin/raftd (.*)$`).FindStringSubmatch(unit)[1]
	flags := regexp.MustCompile(`(?m)^FLAGS="(.*)"$`).FindStringSubmatch(defaults)[1]

	o, err := parseOptions(strings.Fields(strings.Replace(line, "$FLAGS", flags, 1)), io.Discard)
	if err != nil || len(o.warnings) > 0 || !onLoopback(o.listen) || !filepath.IsAbs(o.data) {
		t.Errorf("the unit listens on %s with the data in %s; error %v, warnings %v", o.listen, o.data, err, o.warnings)
	}
}
