package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/internal/sleep"
)

// An attempt ends after silence, and not while bytes move. A timer measures the silence, and each sign of life starts it anew.

var errSilent = errors.New("the node stopped responding")

// impatientReader runs a timer while it waits for bytes, and not while the caller handles them.
type impatientReader struct {
	io.Reader
	timer *time.Timer
	limit time.Duration
}

func (r impatientReader) Read(b []byte) (int, error) {
	r.timer.Reset(r.limit)
	defer r.timer.Stop()
	return r.Reader.Read(b)
}

// linkBytesPerSecond is the rate of the slowest link for an upload. The largest value then needs about attemptMax.
const linkBytesPerSecond = 16 << 10

// isLarge reports whether the body may need a second or more on its link.
func (w *call) isLarge() bool { return len(w.body) >= linkBytesPerSecond }

// upload follows a large body on its way to a node.
type upload struct {
	taken atomic.Int64 // bytes that the connection has taken
	moved func()
}

// track makes a request report its progress, also if net/http repeats it.
func (u *upload) track(request *http.Request) {
	again := request.GetBody
	request.Body = uploadBody{request.Body, u}
	request.GetBody = func() (io.ReadCloser, error) {
		body, err := again()
		return uploadBody{body, u}, err
	}
}

type uploadBody struct {
	io.ReadCloser
	*upload
}

func (b uploadBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.taken.Add(int64(n))
	b.moved()
	return n, err
}

// sendLarge is send for a large body. It calls `moved` at each sign of progress.
//
// The buffers of the kernel or of a proxy can take a whole body at once, and the client does not see them drain. For as long as these bytes
// could need on the slowest link, an answer of the node to a probe therefore counts as progress. A node that hangs gets no more time.
func (c *Client) sendLarge(ctx context.Context, node int, w call, patience time.Duration, moved func()) (*http.Response, int32, error) {
	w.upload = &upload{moved: moved}
	began := time.Now()
	mayBeUnderWay := func() bool {
		return time.Since(began) < time.Duration(w.upload.taken.Load())*time.Second/linkBytesPerSecond
	}

	probing, stop := context.WithCancel(context.Background())
	var prober sync.WaitGroup
	defer prober.Wait()
	defer stop()
	prober.Go(func() {
		for sleep.For(probing, max(patience/4, waitMin)) {
			if mayBeUnderWay() && c.askShared(probing, node, "/livez").node {
				moved()
			}
		}
	})

	return c.send(ctx, c.nodes[node], &w)
}

// awaitReady keeps the silence of a node from ending an attempt while this node reports that it is ready. A ready node serves a request
// within timeout.Default, so a shorter attempt would fail on slow disks, and its repetition would be no faster. A node that hangs or has lost
// its cluster gets no more time. The caller must call `answered`, after which the timer `silence` is its own again.
func (c *Client) awaitReady(node int, patience time.Duration, silence *time.Timer) (answered func()) {
	if patience >= c.slowAttempt {
		return func() {}
	}

	began, pause := time.Now(), max(patience/2, waitMin)
	probing, stop := context.WithCancel(context.Background())
	ended := make(chan struct{})
	prober := time.AfterFunc(pause, func() {
		defer close(ended)
		for time.Since(began) < c.slowAttempt && c.askShared(probing, node, "/readyz").ready {
			silence.Reset(max(patience, readyTrust))
			if !sleep.For(probing, max(patience, readyTrust)/2) {
				return
			}
		}
	})

	return func() {
		stop()
		if !prober.Stop() {
			<-ended
		}
	}
}

// readyTrust is the shortest time for which one report of readiness counts. A node probes itself as often.
const readyTrust = 500 * time.Millisecond
