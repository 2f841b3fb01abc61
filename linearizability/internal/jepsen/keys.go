package jepsen

import (
	"cmp"
	"slices"
)

// Several fields can make up the key of an event. A part that an event leaves out keeps its place, or {bucket a} and {key a} would be one
// key. Only the end of the text shows all parts, so such a text is read twice.

// completeKey gives the present event the key that its fields make up.
func (r *mapReader) completeKey(e *row) {
	if len(r.keys) == 0 {
		return
	}
	r.keysMin = min(len(r.keys), cmp.Or(r.keysMin, len(r.keys)))
	r.keysMax = max(len(r.keys), r.keysMax)

	null := "nil"
	if r.json {
		null = "null"
	}
	for _, path := range r.keyParts {
		if !slices.ContainsFunc(r.keys, func(c cell) bool { return c.path == path }) {
			r.keys = append(r.keys, cell{field: &field{path: path}, text: null})
		}
	}
	if len(r.keys) > 1 {
		e.key = r.name(joinKeys(r.keys))
	}
}

// omitsKeyParts reports whether an event lacks a part of its key. Fields that never occur together are other names of the whole key.
func (r *mapReader) omitsKeyParts() bool { return r.keysMax > 1 && r.keysMin < len(r.keyFields()) }

func (r *mapReader) keyFields() (paths []string) {
	for _, f := range r.fields {
		if f.isInEvents && f.inEvents == "key" {
			paths = append(paths, f.path)
		}
	}
	return paths
}
