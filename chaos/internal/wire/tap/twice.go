package tap

import (
	"fmt"
	"time"
)

// This file has the fault `twice`: the load runs again with the id of the struck request. The application may refuse the repetition.

func (m *moment) Repeat() error {
	if m.Strike.RepeatsAfterwards() {
		return m.repeatAfterwards()
	}

	// The repetition may wait for a lock of the first request, so its silence must do as its end.
	second := m.beginAgain()
	m.await(m.ctx, m.request.Took+overdue, func() bool { return second.ended })
	m.awaitSilence(m.ctx, m.trace, m.silence())

	m.mark(fmt.Sprintf("held back for %v, while the same request is repeated", m.lasted()))
	m.note(m.hit.Name + " arrives")
	err := m.release(m.hit.conn)
	m.locked(func() { m.trace.last = time.Now() })
	m.finishRequest(m.ctx, m.trace, second)
	return err
}

func (m *moment) repeatAfterwards() error {
	m.mark("the same request is repeated after this one completes")
	if err := m.release(m.hit.conn); err != nil {
		return err
	}
	<-m.first.done
	m.awaitSilence(m.ctx, m.trace, m.window())

	m.finishRequest(m.ctx, m.trace, m.beginAgain())
	m.awaitSilence(m.ctx, m.trace, m.window())
	return nil
}

func (m *moment) beginAgain() *execution {
	m.note(fmt.Sprintf("request %d is repeated", m.first.ID))
	return m.start(m.ctx, m.first.ID, m.request.Name, m.requestLimit())
}
