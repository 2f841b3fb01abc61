package protocol

import (
	"cmp"
	"strconv"
	"strings"
)

// MeaningOfName recovers what it can from a name. It is only for the files of releases that stored no Meaning.
func MeaningOfName(name string, isReply bool) (m Meaning) {
	head, request, isAnswer := strings.Cut(name, " to ")
	if isReply && isAnswer {
		m.Answer = answerOfName(head, request)
		name = request
	}

	for call := range strings.SplitSeq(name, "; ") {
		m.Commands = append(m.Commands, CommandOfName(call))
	}
	return m
}

// CommandOfName is MeaningOfName for a single request.
func CommandOfName(name string) Command {
	words := strings.Split(name, " ")
	verb := words[0]
	command := Command{Verb: verb, OnTable: len(words) > 2}
	if len(words) > 1 {
		command.Subject = words[len(words)-1]
	}

	command.Action = cmp.Or(lineAction(verb), mongoActions[verb], amqpActions[verb], natsActions[verb])
	if verb == "COMMIT" || name == "ROLLBACK" {
		command.Action = Ends
	}
	return command
}

// IsEmptyReplyName reports whether a name of such a file is that of a reply with the outcome Nothing.
func IsEmptyReplyName(name string) bool { return strings.HasPrefix(name, replyWords[Nothing]+" to ") }

func answerOfName(head, request string) Answer {
	answer := Answer{To: request}
	answer.Status, _ = strconv.Atoi(head) // other heads have no status
	for outcome, words := range replyWords {
		if head == words {
			answer.Outcome = outcome
		}
	}
	return answer
}
