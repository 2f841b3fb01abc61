package simcmd

import "testing"

func TestMain(m *testing.M) {
	IsCurrent = true
	m.Run()
}
