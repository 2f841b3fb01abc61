package protocol

import (
	"encoding/binary"
	"strconv"
)

// mysqlErrors has the SQLSTATE and the text of each code, from "Server Error Message Reference". A timeout undoes only its statement, and a
// deadlock the whole transaction ("InnoDB Error Handling"). A read can wait for the lock of its table. A COMMIT can wait for that of a
// backup, and is then rolled back (ha_commit_trans).
//
// After a deadlock, the session is outside of a transaction, as in MySQL. MariaDB would begin a new one (trans_rollback_implicit of each).
var mysqlErrors = map[string]struct{ state, text string }{
	"1205": {"HY000", "Lock wait timeout exceeded; try restarting transaction"},
	"1213": {"40001", "Deadlock found when trying to get lock; try restarting transaction"},
}

func (m *mysql) errorsFor(request []byte) string {
	statement := m.oldest()
	executes := statement.kind == comQuery || statement.kind == comExecute
	if !executes || m.definitions > 0 || len(mysqlPackets.split(request)) != 1 {
		return ""
	}

	switch {
	case changingVerbs[statement.verb()]:
		return "1205 1213"
	case statement.control == commit && statement.durable, statement.verb() == "SELECT" && statement.says.Subject != "":
		return "1205"
	}
	return ""
}

func (m *mysql) refuse(_ []byte, code string) Refusal {
	number, _ := strconv.Atoi(code)
	body := binary.LittleEndian.AppendUint16([]byte{mysqlError}, uint16(number))
	reply := mysqlPacket(1, append(body, "#"+mysqlErrors[code].state+mysqlErrors[code].text...))

	// A client may send the types of its parameters only once. The server misses them, so this session cannot go on.
	call := m.oldest()
	hasParameters := call.kind == comExecute && call.statement.parameters > 0
	rollsBack := code == "1213" || call.control == commit
	if hasParameters || !rollsBack {
		return Refusal{Reply: func([]byte) []byte { return reply }, Closes: hasParameters}
	}

	query := []byte{comQuery}
	if m.capabilities&mysqlQueryAttributes != 0 {
		query = append(query, 0, 1) // no attributes, in one set
	}
	return Refusal{
		Instead: mysqlPacket(0, append(query, "ROLLBACK"...)),
		Reply: func(answer []byte) []byte {
			const first = 4 // byte of the body
			if len(answer) <= first || answer[first] != mysqlOK || !mysqlPackets.fills(answer) {
				return nil
			}
			return reply
		},
	}
}

// mysqlPacket frames a body of less than 256 bytes.
func mysqlPacket(sequence byte, body []byte) []byte {
	return append([]byte{byte(len(body)), 0, 0, sequence}, body...)
}
