// Package containers tests raftlab end to end with Docker and Compose.
package containers

import (
	"testing"

	"raftlab/chaos/internal/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }
