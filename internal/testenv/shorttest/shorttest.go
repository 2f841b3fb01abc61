// Package shorttest lets a test do less with -short, and say so.
package shorttest

import "testing"

// Shortened reports whether the test should do only a part of its work. It then adds a skipped subtest, so that .ci/full executes the test
// again without -short. The test must have no other subtests.
func Shortened(t *testing.T) bool {
	t.Helper()
	if testing.Short() {
		t.Run("whole", func(t *testing.T) { t.Skip("shortened by -short; `make test-all` runs all of it") })
	}
	return testing.Short()
}
