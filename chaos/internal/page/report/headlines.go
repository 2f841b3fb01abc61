package report

import (
	"cmp"
	"fmt"

	"raftlab/chaos/internal/judge/checklist"
)

func checkHeadline(name string) string {
	return cmp.Or(checklist.Named(name).Headline, fmt.Sprintf("The check %q failed.", name))
}
