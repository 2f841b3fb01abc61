package httpkv

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// This file gets the value of {client} from a store that assigns it, as in section 6.3 of the Raft thesis.

// noClientID has what a refusal leaves at the path of the ID.
var noClientID = []string{"", "0", "-1"}

// register sends System.Register, unless the client has an ID that works. It returns a reply without an ID beside the error.
//
// No item says that a session has expired, so the client renews its ID after any refusal but a follower's. That is safe, because it never
// repeats an operation. If the renewal fails, it keeps the old ID, so that it still tests a node that can't commit a registration.
func (c *client) register(ctx context.Context, endpoint string) (refused *reply, err error) {
	s := c.system
	isRenewal := c.assignedID != ""
	if s.Register == "" || isRenewal && !c.mayBeForgotten {
		return nil, nil
	}

	deadline, hasDeadline := ctx.Deadline()
	if isRenewal && hasDeadline { // an isolated leader may never answer, and the operation needs time too
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	form := parseRequest(s.Register)
	r := form.fill("{id}", s.formatID(s.nextID()))
	got, err := s.ask(ctx, endpoint, form, r, s.header(form))
	if err != nil && isRenewal {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("the client couldn't register: %v", err)
	}

	id, _ := parseDocument(got.body).text(s.Paths.ClientID)
	if got.isSuccess() && !slices.Contains(noClientID, id) {
		c.assignedID = id
	}
	if c.assignedID == "" {
		return got, fmt.Errorf("the client has no ID yet: %s: %s", r, got)
	}
	return nil, nil
}

// register gets the trial's ID first, so that each node gets its put.
func (t *trial) register(ctx context.Context) error {
	if t.store.Register == "" {
		return nil
	}
	return t.atAnyNode(ctx, func(ctx context.Context, endpoint string) error {
		_, err := t.client.register(ctx, endpoint)
		return err
	})
}

func (s *System) checkRegistration() error {
	switch {
	case s.Register == "" && s.Paths.ClientID == "":
		return nil
	case s.Register == "":
		return s.wrong("client-id", "requires a register request")
	case s.Paths.ClientID == "":
		return s.wrong("register", "requires client-id, the path of the ID in its reply")
	}

	if err := s.checkRequest(s.Register, s.example("POST /clients", "KV/RegisterClient {}"), nil, []string{"{id}"}); err != nil {
		return s.wrong("register", "%v", err)
	}
	return nil
}
