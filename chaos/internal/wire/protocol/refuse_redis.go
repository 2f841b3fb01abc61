package protocol

import (
	"fmt"
	"slices"
	"strings"
)

// This file follows processCommand and rejectCommand in server.c of Redis 7. Writes get MISCONF while the server cannot save, and READONLY
// during a failover. All commands on keys get BUSY while a slow script runs. Clients compare these texts, or their starts.
var redisErrors = map[string]string{
	"MISCONF":  "MISCONF Errors writing to the AOF file: No space left on device",
	"READONLY": "READONLY You can't write against a read only replica.",
	"BUSY":     "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.",
}

// redisUnflagged can change something, but lack the flag `write`.
var redisUnflagged = set("EVAL EVALSHA FCALL PUBLISH SPUBLISH")

func hasWriteFlag(c *call) bool {
	verb := c.verb()
	return (redisWrites[verb] || redisAdds[verb] || redisTakes[verb] || redisBlocks[verb]) && !redisUnflagged[verb]
}

// errorsFor accepts commands outside of a transaction, or one transaction up to its EXEC.
func (d *redis) errorsFor([]byte) string {
	if len(d.pending) == 0 || d.subscribed || d.transaction != nil {
		return ""
	}

	first := d.pending[0]
	onlyWrites := true
	for _, call := range d.pending {
		isRead := redisReads[call.verb()] && call.verb() != "WATCH" && call.kind != confirmedByPush
		isFrame := call.transaction != nil && (call.control == begin || call.control == commit)
		isKnown := isRead || isFrame || hasWriteFlag(call) || redisUnflagged[call.verb()]
		if !isKnown || call.transaction != first.transaction {
			return ""
		}
		onlyWrites = onlyWrites && hasWriteFlag(call)
	}

	if onlyWrites || first.control == begin && slices.ContainsFunc(d.pending, hasWriteFlag) {
		return "MISCONF READONLY"
	}
	return "BUSY"
}

func (d *redis) refuse(_ []byte, code string) Refusal {
	var reply strings.Builder
	for _, call := range d.pending {
		reply.WriteString(redisRefusalOf(call, code) + "\r\n")
	}

	first := d.pending[0]
	if first.transaction == nil {
		return Refusal{Reply: func([]byte) []byte { return []byte(reply.String()) }}
	}

	// An EXEC that fails still ends its transaction, and the watch of all keys (discardTransaction in multi.c).
	instead := "DISCARD"
	if first.control == begin {
		instead = "UNWATCH"
	}
	return Refusal{
		Instead: fmt.Appendf(nil, "*1\r\n$%d\r\n%s\r\n", len(instead), instead),
		Reply: func(answer []byte) []byte {
			if string(answer) != "+OK\r\n" {
				return nil
			}
			return []byte(reply.String())
		},
	}
}

func redisRefusalOf(c *call, code string) string {
	switch {
	case c.control == begin:
		return "+OK"
	case c.control == commit && code == "BUSY":
		return "-EXECABORT Transaction discarded because of: " + redisErrors[code]
	case c.control == commit:
		return "-EXECABORT Transaction discarded because of previous errors."
	case code == "BUSY" || hasWriteFlag(c):
		return "-" + redisErrors[code]
	}
	return "+QUEUED"
}
