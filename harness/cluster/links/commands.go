package links

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// Commands executes the commands of an agent in one process `agent serve`, because the start of a process in a container takes up to a
// second. The zero Commands connects with the first command. Commands is not safe for concurrent use.
type Commands struct {
	place   string
	session *Session // nil if the lab is not connected to the agent
}

// Run implements Agent.Run with the method Converse of the agent. `place` identifies the container or pod of the agent; if it changes, Run
// connects again. If an existing connection is lost, Run repeats the command once. This is safe, because no command adds a fault twice.
func (c *Commands) Run(ctx context.Context, agent Agent, place string, args ...string) ([]byte, error) {
	question, err := json.Marshal(args)
	if err != nil {
		return nil, err
	}

	var reply struct {
		Output      string `json:"output"`
		Error       string `json:"error"`
		Unsupported bool   `json:"unsupported"`
	}
	for repeat := c.session != nil; ; repeat = false {
		if c.session == nil || c.place != place {
			c.Close()
			if c.session, err = agent.Converse(ctx, "serve"); err != nil {
				return nil, err
			}
			c.place = place
		}
		if err = c.session.Ask(ctx, question, &reply); err == nil {
			break
		}
		c.Close() // a late answer must not become the answer to the next command
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w: %w", control.ErrEnvironment, context.Cause(ctx))
		}
		if !repeat {
			return nil, err
		}
	}

	switch {
	case reply.Unsupported:
		return nil, fmt.Errorf("%w: %s", harness.ErrUnsupported, reply.Error)
	case reply.Error != "":
		return nil, errors.New(reply.Error)
	}
	return []byte(reply.Output), nil
}

// Close ends the process `agent serve`, if there is one. The rules of the agent stay.
func (c *Commands) Close() {
	if c.session != nil {
		c.session.Close()
		c.session = nil
	}
}
