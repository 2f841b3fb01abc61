package verdict

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/record"
)

// Package json silently drops the field of an embedded struct if another field has its name.
func TestNoTwoFieldsOfAFileHaveOneName(t *testing.T) {
	for _, file := range []reflect.Type{reflect.TypeFor[record.Record](), reflect.TypeFor[Result]()} {
		owners := map[string]string{}
		for _, field := range reflect.VisibleFields(file) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "" || name == "-" {
				continue
			}

			if owners[name] != "" {
				t.Errorf("the fields %s and %s of %s are both called %q", owners[name], field.Name, file, name)
			}
			owners[name] = field.Name
		}
	}
}

func TestTheMembersOfAReleasedRecordAreItsNodes(t *testing.T) {
	var r record.Record
	err := json.Unmarshal([]byte(`{"members":["n1","n2"]}`), &r)
	if err != nil || !slices.Equal(r.Nodes, []string{"n1", "n2"}) {
		t.Errorf("got %q, %v", r.Nodes, err)
	}
}
