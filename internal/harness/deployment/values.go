package deployment

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file has the types of settings that package flag lacks.

// Size is a number of bytes.
type Size int

const (
	KiB Size = 1 << 10
	MiB Size = 1 << 20
)

// String never rounds, so that the text of a deployment repeats it.
func (s Size) String() string {
	switch {
	case s%MiB == 0:
		return fmt.Sprintf("%dMiB", s/MiB)
	case s%KiB == 0:
		return fmt.Sprintf("%dKiB", s/KiB)
	}
	return fmt.Sprint(int(s))
}

func (s *Size) Set(text string) error {
	unit := Size(1)
	for suffix, bytes := range map[string]Size{"KiB": KiB, "MiB": MiB, "GiB": 1024 * MiB} {
		if number, found := strings.CutSuffix(text, suffix); found && unit == 1 {
			text = number
			unit = bytes
		}
	}

	number, err := strconv.ParseUint(text, 10, 31)
	*s = Size(number) * unit
	return err
}

// choice is a setting that is one of a few words, or empty.
type choice[T ~string] struct {
	value *T
	words []T
}

func (c choice[T]) String() string { return string(*c.value) }

func (c choice[T]) Set(text string) error {
	if text != "" && !slices.Contains(c.words, T(text)) {
		return errors.New("unknown word")
	}
	*c.value = T(text)
	return nil
}
