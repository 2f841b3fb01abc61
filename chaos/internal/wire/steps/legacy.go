package steps

import (
	"encoding/json"

	"raftlab/chaos/internal/wire/protocol"
)

// This file reads the runs of releases that stored only the names of messages. It is the only one that takes a name apart.

func (l *Listed) UnmarshalJSON(data []byte) error {
	type plain Listed
	err := json.Unmarshal(data, (*plain)(l))
	if len(l.Commands) == 0 {
		isReply := l.Reply || protocol.IsEmptyReplyName(l.Message) // Catalog.Idle had no field for it
		l.Meaning = protocol.MeaningOfName(l.Message, isReply)
	}
	return err
}

func (s *Stored) UnmarshalJSON(data []byte) error {
	type plain Stored
	err := json.Unmarshal(data, (*plain)(s))
	if s.Verb == "" {
		s.Command = protocol.CommandOfName(s.Message)
	}
	return err
}

func (l *Line) UnmarshalJSON(data []byte) error {
	type plain Line
	err := json.Unmarshal(data, (*plain)(l))
	if l.Reply && l.Answer == (protocol.Answer{}) {
		l.Answer = protocol.MeaningOfName(l.Message, true).Answer
	}
	return err
}
