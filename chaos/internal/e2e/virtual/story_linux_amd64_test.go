package virtual

import (
	"regexp"
	"testing"

	"raftlab/internal/testenv"
)

func TestTheStoryAndTheVerdictAreAboutTheSameKey(t *testing.T) {
	testenv.Long(t)
	t.Parallel()

	_, said := withSeedOne(t, "run", "default", "--mutant", "local-read")

	keys := regexp.MustCompile(`returns [^:]* for get ([^\s:,]+).*FAIL linearizable: (\S+): `).FindStringSubmatch(said)
	if keys == nil || keys[1] != keys[2] {
		t.Errorf("with the seed 1: %s", said)
	}
}
