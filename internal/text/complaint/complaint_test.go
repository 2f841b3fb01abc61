package complaint

import "testing"

func TestTheCauseOfAFailedBuildIsInTheOnlyParagraph(t *testing.T) {
	for output, want := range map[string]string{
		"Building n1\nDEPRECATED: The legacy builder is deprecated.\n    Install buildx\n\nCOPY failed\n": "Building n1\nCOPY failed",
		"#1 DONE 0.0s\n\n#2 COPY x y\n\r\nERROR: not found\n":                                             "#1 DONE 0.0s\n#2 COPY x y\nERROR: not found",
	} {
		if got := Of(output); got != want {
			t.Errorf("of %q, %q is left", output, got)
		}
	}
}
