package child

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"sync"
	"syscall"
)

// A child can ask its parent questions, as lines of JSON on two pipes.

// dialogueVariable tells a child that it has the pipes. Their descriptors follow that of standard error: see exec.Cmd.ExtraFiles.
const (
	dialogueVariable       = "RAFTLAB_DIALOGUE"
	questionsFD, answersFD = 3, 4
)

type answererKey struct{}

type answerer func(questions *json.Decoder, answers *json.Encoder)

// Answering returns a context with which Run answers the questions of the program. `answer` must return when ctx ends.
func Answering[Q, A any](ctx context.Context, answer func(Q) A) context.Context {
	serve := func(questions *json.Decoder, answers *json.Encoder) {
		for {
			var question Q
			if questions.Decode(&question) != nil || answers.Encode(answer(question)) != nil {
				return
			}
		}
	}
	return context.WithValue(ctx, answererKey{}, answerer(serve))
}

// attachDialogue gives a command the pipes, if ctx is from Answering. Call `end` when the command has ended.
func attachDialogue(ctx context.Context, command *exec.Cmd) (end func(), err error) {
	serve, wanted := ctx.Value(answererKey{}).(answerer)
	if !wanted {
		return func() {}, nil
	}

	questions, childWrites, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	childReads, answers, err := os.Pipe()
	if err != nil {
		return nil, errors.Join(err, questions.Close(), childWrites.Close())
	}
	command.ExtraFiles = []*os.File{childWrites, childReads}
	command.Env = append(command.Env, dialogueVariable+"=1")

	var server sync.WaitGroup
	server.Go(func() {
		defer answers.Close()
		serve(json.NewDecoder(questions), json.NewEncoder(answers))
	})
	return func() {
		childWrites.Close()
		childReads.Close()
		questions.Close()
		server.Wait()
	}, nil
}

// Parent returns the function that asks the parent, or nil if the parent does not answer. Call Parent once, before this process starts
// another. When the parent has ended, each answer is the zero value.
func Parent[Q, A any]() func(Q) A {
	if os.Getenv(dialogueVariable) == "" {
		return nil
	}
	_ = os.Unsetenv(dialogueVariable) // never fails on Unix
	syscall.CloseOnExec(questionsFD)
	syscall.CloseOnExec(answersFD)

	questions := json.NewEncoder(os.NewFile(questionsFD, "questions"))
	answers := json.NewDecoder(os.NewFile(answersFD, "answers"))
	var turn sync.Mutex
	return func(question Q) A {
		turn.Lock()
		defer turn.Unlock()

		var answer, none A
		if questions.Encode(question) != nil || answers.Decode(&answer) != nil {
			return none
		}
		return answer
	}
}
