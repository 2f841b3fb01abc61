package summary

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/record"
)

func TestAHuntOfALaterFormatIsRefused(t *testing.T) {
	for format, isRefused := range map[int]bool{0: false, record.Format: false, record.Format + 1: true} {
		_, err := Parse(fmt.Appendf(nil, `{"format": %d, "verdict": "PASS"}`, format))
		if (err != nil) != isRefused {
			t.Errorf("format %d: got the error %v", format, err)
		}
	}
}

// typeAt returns the type at a path such as "findings[].number" within a struct, or nil.
func typeAt(within reflect.Type, path string) reflect.Type {
	for name := range strings.SplitSeq(path, ".") {
		for within.Kind() == reflect.Pointer || within.Kind() == reflect.Slice {
			within = within.Elem()
		}

		fields := reflect.VisibleFields(within)
		i := slices.IndexFunc(fields, func(f reflect.StructField) bool {
			tag, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			return tag == strings.TrimSuffix(name, "[]")
		})
		if i < 0 {
			return nil
		}
		within = fields[i].Type
	}
	return within
}

func TestHuntJSONHasEachFieldThatTheManualPromises(t *testing.T) {
	_, section, _ := strings.Cut(read(t, "../../../../harness/docs/reference", "results.md"), "### The fields of hunt.json")
	section, _, _ = strings.Cut(section, "\n### ")
	rows := regexp.MustCompile("(?m)^\\| `([^|]+)` \\|").FindAllStringSubmatch(section, -1)
	if len(rows) == 0 {
		t.Fatal("the manual lists no field")
	}

	for _, row := range rows {
		for path := range strings.SplitSeq(row[1], "`, `") {
			if typeAt(reflect.TypeFor[saved](), path) == nil {
				t.Errorf("hunt.json has no field %s", path)
			}
		}
	}
}
