package jepsen

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestAnExportKeepsNamesThatAreNoKeywords(t *testing.T) {
	for _, name := range []string{"read", "ns/read", "two words", "a,b", "a}b", `a"b`, "a;b", "a\nb", "1st", "a/b/c", "größe"} {
		quoted, _ := json.Marshal(name)
		h, err := expandedText(fmt.Sprintf(`{"process": %[1]s, "type": "invoke", "f": %[1]s, "value": 1}`+"\n"+`{"process": %[1]s, "type": "ok", "f": %[1]s, "value": 1}`+"\n", quoted))
		var exported strings.Builder
		if err == nil {
			err = h.WriteEDN(&exported)
		}
		if err == nil {
			h, err = expandedText(exported.String())
		}
		if err != nil || len(h.Events) != 2 || h.Events[1].Process != name || h.Events[1].F != name {
			t.Errorf("the export of %q has the events %+v (error %v):\n%s", name, h.Events, err, &exported)
		}
	}
}
