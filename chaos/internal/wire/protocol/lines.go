package protocol

import (
	"bytes"
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// This file reads protocols in which a request is a line that begins with a verb, and its reply is a line too. It also knows where
// memcached (doc/protocol.txt), beanstalkd (doc/protocol.txt) and SMTP (RFC 5321, RFC 4954) depart from that.

var (
	linesRequest  = regexp.MustCompile(`^[A-Za-z][^\x00-\x08\n]*\n`)
	linesGreeting = regexp.MustCompile(`^[\w+*][^\x00-\x08\n]*\n`)
	linesResume   = regexp.MustCompile(`^[A-Za-z][A-Za-z_.-]{0,23}( [^\x00-\x08\n]*)?\r?\n$`)
)

func linesProtocol() *protocol {
	return &protocol{
		client:  linesRequest,
		server:  linesGreeting,
		resumes: func(fromClient bool, data []byte) bool { return fromClient && linesResume.Match(data) },
		start:   func(c *Conn, resumed bool) decoder { return &lines{Conn: c, greeted: resumed} },
	}
}

var (
	loginVerbs = set("auth authenticate login user pass password token hello helo ehlo connect identify sasl starttls")
	readVerbs  = set("get gets mg mn ping stats version list peek read show status info count exists noop quit")
	addVerbs   = set("incr decr append prepend")
	// answeredVerbs always get a reply, unless they end with noreply.
	answeredVerbs = set("get gets gat gats set add replace append prepend cas incr decr delete touch")

	// The position of the word that has the size of the data after the line.
	requestSizeAt = map[string]int{"set": 4, "add": 4, "replace": 4, "append": 4, "prepend": 4, "cas": 4, "put": 4, "ms": 2}
	replySizeAt   = map[string]int{"VALUE": 3, "VA": 1, "RESERVED": 2, "FOUND": 2}

	emptyLines = set("END EN NOT_FOUND NOT_STORED TIMED_OUT nil null none [] {}")
	errorLine  = regexp.MustCompile(`^-?(?i:err|error|client_error|server_error|fail|failed)\b`)
	prompt     = regexp.MustCompile(`(?i)^334\b|(password|username|login)\W*[:?]\s*$`)
)

// lineActions has the verbs of memcached and beanstalkd, and those that home-made queues have in common.
var lineActions = actionsOf(map[Action]string{
	Sets:    "set add replace cas",
	Expires: "touch",
	Evicts:  "delete",
	Queues:  "put push enqueue next reserve reserve-with-timeout claim lease",
	Takes:   "pop dequeue remove ack",
})

// lineAction also knows the inline commands of Redis, and the verbs that a protocol of lines may borrow from SQL or NATS.
func lineAction(verb string) Action {
	ofSQL := sqlActions[strings.ToUpper(verb)]
	if !ofSQL.ChangesRows() { // a word such as notify means something else there
		ofSQL = sqlActions[verb]
	}
	return cmp.Or(lineActions[verb], redisActions[verb], natsActions[verb], ofSQL)
}

const alwaysAnswered byte = 1

type lines struct {
	*Conn
	greeted bool

	requestData, replyData int  // the size of the data that comes next, with its line end
	replyEndsWithData      bool // and not with END
	hasValues              bool // the reply that the server is sending
	prompted               bool // for a login
	inMail                 bool
}

func (l *lines) fromClient(r *reader) bool {
	l.greeted = true
	if l.requestData > 0 {
		_, done := r.take(l.requestData, 0)
		if done {
			l.endData(r.claimID())
		}
		return done
	}
	if r.startsWith(tlsHandshake) {
		l.switchTo(tlsProtocol())
		return true
	}

	line, ok := l.line(r)
	switch {
	case !ok:
	case l.inMail && string(line) == ".":
		l.inMail = false
		l.ask(command{name: "end of mail", writes: true}, r.claimID())
	case l.prompted:
		l.prompted = false
		l.ask(login, r.claimID())
	case !l.inMail && len(bytes.Fields(line)) > 0:
		l.request(strings.Fields(string(line)), r.claimID())
	}

	if l.batch != nil {
		l.batch.unfinished = l.requestData > 0
	}
	return ok
}

// endData gives the batch the id in the data of its latest request.
func (l *lines) endData(id int64) {
	l.requestData = 0
	if l.batch != nil {
		l.batch.request.id = cmp.Or(l.batch.request.id, id)
		l.batch.unfinished = false
	}
}

// line reads a line. Binary data shows that the protocol only began with text, as SSH does.
func (l *lines) line(r *reader) ([]byte, bool) {
	rest, _, _ := bytes.Cut(r.data, []byte("\n"))
	if !isText(rest) {
		l.switchTo(nil)
		return nil, false
	}
	return r.line()
}

func (l *lines) request(words []string, id int64) {
	verb := strings.ToLower(words[0])
	cmd := command{writes: !onlyReads(verb), polls: len(words) == 1, adds: addVerbs[verb]}

	// Only the verb is known to be no value.
	shown := []string{words[0]}
	if !isVerb(words[0]) {
		shown[0] = "*"
	}
	if id != 0 {
		shown = append(shown, "ID")
	} else if len(words) > 1 && shown[0] != "*" {
		shown = append(shown, "*")
	}

	cmd = lineActions.named(cmd, shown[0], shown[1:]...)
	cmd.says.Action = lineAction(shown[0])
	cmd.shape = shapeOf(words)
	if loginVerbs[verb] {
		cmd = login
	}
	l.requestData = dataSize(words, requestSizeAt[verb])

	if words[len(words)-1] == "noreply" {
		l.send(cmd, id)
		return
	}

	// A home-made request may get no reply. If it stayed in the queue, each later reply would go to the wrong request.
	if l.batch == nil && l.oldest().kind != alwaysAnswered {
		l.pending = nil
	}
	if call := l.ask(cmd, id); answeredVerbs[verb] {
		call.kind = alwaysAnswered
	}
}

// dataSize returns the size of the data after a line with its line end, or 0 if the line does not look as if it had any.
func dataSize(words []string, at int) int {
	if at == 0 || at >= len(words) {
		return 0
	}

	size := uint64(0)
	for _, word := range words[min(at, 2) : at+1] {
		var err error
		size, err = strconv.ParseUint(strings.TrimPrefix(word, "-"), 10, 32)
		if err != nil {
			return 0
		}
	}
	if size > 1<<26 { // more likely an id
		return 0
	}
	return int(size) + len("\r\n")
}

func (l *lines) fromServer(r *reader) bool {
	if l.replyData > 0 {
		_, done := r.take(l.replyData, 0)
		if done {
			l.replyData = 0
		}
		if done && l.replyEndsWithData {
			l.answer(full)
		}
		return done
	}

	line, ok := l.line(r)
	if ok {
		l.reply(string(line))
	}
	return ok
}

func (l *lines) reply(line string) {
	words := strings.Fields(line)
	first := ""
	if len(words) > 0 {
		first = words[0]
	}

	l.replyData = dataSize(words, replySizeAt[first])
	l.replyEndsWithData = first != "VALUE"
	l.inMail = first == "354" && strings.EqualFold(l.oldest().name, "DATA")
	l.prompted = (!l.greeted || l.oldest().rank == setup) && prompt.MatchString(line)
	continuesCode := len(line) > 3 && line[3] == '-' && strings.Trim(line[:3], "0123456789") == "" && l.oldest().rank == setup

	switch {
	case !l.greeted:
		l.greeted = true
		l.say(command{name: "greeting", rank: setup}, l.server.claimID())
	case len(l.pending) == 0:
		// This is a further line of a reply, or one that the server sends by itself. Only an id shows that it matters.
		if id := l.server.claimID(); id != 0 && !l.piece.Reply {
			l.push(command{name: "line with ID", writes: true}, id)
		}
	case l.replyData > 0 || first == "STAT" && len(words) >= 3 || continuesCode:
		l.hasValues = true
		return
	case errorLine.MatchString(first):
		l.answer(failed)
	case (first == "" || len(words) == 1 && emptyLines[first]) && !(first == "END" && l.hasValues):
		l.answer(empty)
	default:
		l.answer(full)
	}
	l.hasValues = false
}

// compoundRead matches a verb such as getuser, and compoundWrite one such as getset.
var (
	compoundRead  = regexp.MustCompile(`^(get|read|list|show|find|select|lookup|count)`)
	compoundWrite = regexp.MustCompile(`set$|del|create|update|lock|next|job|task|^ready$|^listen$`)
)

func onlyReads(verb string) bool {
	return readVerbs[verb] || compoundRead.MatchString(verb) && !compoundWrite.MatchString(verb)
}
