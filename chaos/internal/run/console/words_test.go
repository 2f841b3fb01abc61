package console

import "testing"

func TestAWaitNamesAnErrorOfSeveralNodesOnce(t *testing.T) {
	got := ByNode(map[string]string{"n1": "no answer", "n2": "leader in term 2", "n3": "no answer"})

	if want := "n1, n3: no answer; n2: leader in term 2"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
