//go:build linux

package main

import (
	"io"
	"os"
	"testing"
)

// Root has no user namespace in the other tests.
func TestConnectionsBreakInAUserNamespaceToo(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inNamespaces(t, true)
		return
	}
	t.Run("reset", TestAConnectionWithDataIsResetAtBothEnds)
	t.Run("end at the sender", TestAConnectionEndsAfterANumberOfBytes)

	t.Run("end at the receiver", func(t *testing.T) {
		loopbackUp(t)
		defer shape(t, "--peer", "127.0.0.3/in", "--end-after", "3").stop()
		client, server := connect(t, "127.0.0.3")

		io.WriteString(server, "12345")

		if got, err := io.ReadAll(client); string(got) != "123" || err != nil {
			t.Errorf("the client read %q with the error %v, want the first 3 bytes", got, err)
		}
	})
}

func TestInAUserNamespaceAWrongAnswerArrivesOrIsRefused(t *testing.T) {
	if os.Getenv(inNamespace) == "" {
		inNamespaces(t, true)
		return
	}
	loopbackUp(t)
	if !refusesAnswers() {
		testAnswers(t, answerCase{[]string{"--answer", "nxdomain"}, "not found", "changed"})
	}
}
