package humanize

import (
	"fmt"
	"strconv"
	"strings"
)

var byteUnits = []struct {
	suffix string
	bytes  uint64
}{{"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"B", 1}, {"", 1}}

// Size formats a number of bytes without rounding, such as 64KiB or 1500B.
func Size(v uint64) string {
	for _, u := range byteUnits {
		if v >= u.bytes && v%u.bytes == 0 && u.suffix != "" {
			return fmt.Sprint(v/u.bytes) + u.suffix
		}
	}
	return "0B"
}

// ParseSize parses the format of Size, or a number without a unit.
func ParseSize(text string) (bytes uint64, ok bool) {
	for _, u := range byteUnits {
		if number, found := strings.CutSuffix(text, u.suffix); found {
			v, err := strconv.ParseUint(number, 10, 32)
			return v * u.bytes, err == nil
		}
	}
	return 0, false
}
