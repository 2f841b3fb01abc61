package tapwire

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"

	"raftlab/internal/backend/containers"
)

// failingAgent ends at its first command.
type failingAgent struct {
	says  string
	asked chan struct{}
}

func (failingAgent) CloseWrite() error { return nil }
func (failingAgent) Close()            {}

func (a failingAgent) Write(frame []byte) (int, error) {
	close(a.asked)
	return len(frame), nil
}

func (a failingAgent) Copy(stdout, stderr io.Writer) error {
	stdout.Write(Frame{Kind: Ready}.Append(nil))
	<-a.asked
	_, err := io.WriteString(stderr, a.says)
	return err
}

type breakdownListener struct {
	containers.Listener
	err error
}

func (l *breakdownListener) Tapped(_ containers.Tap, err error) { l.err = err }

func TestACommandFailsIfTheAgentEndsAndTheListenerLearnsWhy(t *testing.T) {
	for says, want := range map[string]string{"agent: no memory\n": "no memory", "": "its agent has ended"} {
		synctest.Test(t, func(t *testing.T) {
			var listener breakdownListener
			tap, err := Start(t.Context(), failingAgent{says, make(chan struct{})}, &listener)
			if err != nil {
				t.Fatal(err)
			}

			err = tap.Replace(t.Context(), 1, true, 0, nil)
			<-tap.ended
			if err == nil || !strings.Contains(fmt.Sprint(listener.err), want) {
				t.Errorf("the agent says %q: the command returned %v, and the listener got %v", says, err, listener.err)
			}
		})
	}
}
