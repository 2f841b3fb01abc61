package disk

import (
	"os"
	"slices"
)

// RunCommand checks whether the first argument of the program is `disk`, `disk-as`, `disk-ask` or `disk-check`. If so, RunCommand runs
// this command and exits. To simulate a disk, the lab starts its own program again with one of these arguments. Therefore main
// must call RunCommand first.
func RunCommand() {
	if len(os.Args) > 1 && slices.Contains([]string{"disk", "disk-as", "disk-ask", "disk-check"}, os.Args[1]) {
		os.Exit(command(os.Args[1:], os.Stdout, os.Stderr))
	}
}
