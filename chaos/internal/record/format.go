package record

import "fmt"

// Format is the version of run.json, record.json and hunt.json that this lab writes. Raise it when a field changes its meaning, and convert
// the older files where they are opened.
const Format = 1

// Versioned is the first field of these files. Those of 770ae26e and earlier lack it, so their format is zero.
type Versioned struct {
	Format int `json:"format"`
}

// Current returns the version to write into a new file.
func Current() Versioned { return Versioned{Format} }

// IsOld reports whether the file must be converted when it is opened.
func (v Versioned) IsOld() bool { return v.Format < Format }

// Check refuses a file of a later release, whose fields this lab could misread.
func (v Versioned) Check() error {
	if v.Format > Format {
		return fmt.Errorf("it has format %d, and this raftlab reads formats up to %d; install a newer raftlab", v.Format, Format)
	}
	return nil
}
