package server

import (
	"testing"

	"golang.org/x/sys/unix"
)

// In gVisor, getsockopt succeeds but returns only zeros. If the node took this for a closed connection, it would refuse every write.
func TestAConnectionOfUnknownStateIsNotClosed(t *testing.T) {
	for name, c := range map[string]struct {
		info unix.TCPInfo
		gone bool
	}{
		"gVisor":                       {unix.TCPInfo{}, false},
		"open":                         {unix.TCPInfo{State: unix.BPF_TCP_ESTABLISHED, Last_data_recv: 7}, false},
		"the client has sent a FIN":    {unix.TCPInfo{State: unix.BPF_TCP_CLOSE_WAIT, Last_data_recv: 7}, true},
		"the client has sent an abort": {unix.TCPInfo{State: unix.BPF_TCP_CLOSE}, true},
	} {
		if silent, gone := stateOf(&c.info); gone != c.gone || silent.Milliseconds() != int64(c.info.Last_data_recv) {
			t.Errorf("%s: stateOf returns %v and gone = %v, want %d ms and %v", name, silent, gone, c.info.Last_data_recv, c.gone)
		}
	}
}
