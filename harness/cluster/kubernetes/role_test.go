package kubernetes

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTheRoleGrantsExactlyTheRightsForWhichTheLabAsks(t *testing.T) {
	text, err := os.ReadFile("role.yaml")
	if err != nil {
		t.Fatal(err)
	}
	granted, asked := map[string]bool{}, map[string]bool{}
	for _, rule := range regexp.MustCompile(`resources: \[(.*?)\], verbs: \[(.*?)\]`).FindAllStringSubmatch(string(text), -1) {
		for resource := range strings.SplitSeq(rule[1], ", ") {
			for verb := range strings.SplitSeq(rule[2], ", ") {
				granted[verb+" "+resource] = true
			}
		}
	}
	for _, all := range append(slices.Collect(maps.Values(further)), permissions) {
		for _, permission := range all {
			asked[permission] = true
		}
	}
	if !maps.Equal(granted, asked) {
		t.Errorf("role.yaml grants\n%v\nbut the lab asks for\n%v\nwant the same permissions", slices.Sorted(maps.Keys(granted)), slices.Sorted(maps.Keys(asked)))
	}
}
