package server

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"raftlab/node/internal/sharedwatch"
)

// sharedReader reads the stream "s", and keeps the text of each watch.
type sharedReader struct {
	t     *testing.T
	from  *bufio.Reader
	texts map[uint64]string // with "closed" for an empty frame
}

// openShared opens the stream "s" with the watch 1.
func openShared(t *testing.T, m *member, query, token string) *sharedReader {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	request, _ := http.NewRequestWithContext(ctx, "GET", "http://"+m.address+watchPath+"?"+query, nil)
	request.Header.Set(sharedwatch.Header, "s/1")
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := client.Do(request)
	if err != nil || response.Header.Get("Content-Type") != sharedwatch.ContentType {
		t.Fatalf("the watch got %+v and the error %v, want a new shared stream", response, err)
	}
	t.Cleanup(func() { response.Body.Close() })
	return &sharedReader{t, bufio.NewReader(response.Body), map[uint64]string{}}
}

// await reads until a watch has sent the text.
func (r *sharedReader) await(watch uint64, text string) {
	r.t.Helper()
	for !strings.Contains(r.texts[watch], text) {
		number, content, err := sharedwatch.ReadFrame(r.from, nil)
		if err != nil {
			r.t.Fatalf("%v before %q in watch %d; the watches have sent %.2000v", err, text, watch, r.texts)
		}
		r.texts[number] += string(content)
		if len(content) == 0 {
			r.texts[number] += "closed"
		}
	}
}

func TestEachWatchOfASharedStreamHasItsOwnRights(t *testing.T) {
	tokens := new(Tokens)
	setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Read: []string{"a/", "b/"}})
	m := startOne(t, func(c *Config) { c.Tokens = tokens })
	stream := openShared(t, m, "prefix=a/", "secret")
	do(t, m, "GET", watchPath+"?prefix=b/", "", "Authorization", "Bearer secret", sharedwatch.Header, "s/2").want(t, 204)
	do(t, m, "GET", watchPath+"?prefix=c/", "", "Authorization", "Bearer secret", sharedwatch.Header, "s/3").wantError(t, 403, "forbidden")

	setGrants(t, tokens, Grant{Name: "shop", Token: "secret", Read: []string{"b/"}})
	txnAsOperator := `{"then":[{"put":"a/k","value":"hidden"},{"put":"b/k","value":"shown"}]}`
	do(t, m, "POST", txnPath, txnAsOperator, "Authorization", "Bearer all").want(t, 200)

	stream.await(1, `"reason":"unauthorized"}`+"\nclosed")
	stream.await(2, "shown")
	if strings.Contains(stream.texts[1]+stream.texts[2], "hidden") {
		t.Errorf("the stream has shown a key without the right: %v", stream.texts)
	}
}

func TestASharedStreamBelongsToTheTokenThatOpenedIt(t *testing.T) {
	m := startOne(t, withAllTokens)
	stream := openShared(t, m, "key=k", "app")
	openShared(t, m, "key=k", "read") // is a stream of its own
	do(t, m, "DELETE", watchPath, "", "Authorization", "Bearer read", sharedwatch.Header, "s/1").want(t, 204)

	do(t, m, "PUT", "/k", "written", "Authorization", "Bearer app").want(t, 200)
	stream.await(1, "written")
}

func TestEachWatchOfASharedStreamCountsForTheLimitUntilItIsDeleted(t *testing.T) {
	m := startOne(t, func(c *Config) { c.ConnectionsMax = 1000 })
	m.server.keys.waitingMax = 3
	stream := openShared(t, m, "", "")
	for _, watch := range []string{"s/2", "s/2", "s/3"} { // a repeated request adds nothing
		do(t, m, "GET", watchPath, "", sharedwatch.Header, watch).want(t, 204)
	}
	do(t, m, "GET", watchPath, "", sharedwatch.Header, "s/4").wantError(t, 429, "too_many_requests")

	do(t, m, "DELETE", watchPath, "", sharedwatch.Header, "s/1,2,99").want(t, 204)
	stream.await(1, "closed")
	stream.await(2, "closed")
	do(t, m, "GET", watchPath, "", sharedwatch.Header, "s/4").want(t, 204)
	stream.await(4, "synced")
}

func TestASharedStreamEndsAfterItsLastWatch(t *testing.T) {
	m := startOne(t, nil)
	stream := openShared(t, m, "", "")
	do(t, m, "GET", watchPath, "", sharedwatch.Header, "s/2").want(t, 204)

	m.server.Drain()
	stream.await(1, `shutting_down"}`+"\nclosed")
	stream.await(2, `shutting_down"}`+"\nclosed")
	_, _, err := sharedwatch.ReadFrame(stream.from, nil)
	if err != io.EOF {
		t.Errorf("after its last watch, the stream gives %v, want its end", err)
	}
}

func TestABadHeaderOfASharedStreamIsRefused(t *testing.T) {
	m := startOne(t, nil)
	for _, value := range []string{"s", "/1", "s/", "s/-1", "s/1,2", strings.Repeat("s", 65) + "/1"} {
		do(t, m, "GET", watchPath, "", sharedwatch.Header, value).wantError(t, 400, "bad_parameter")
	}
	do(t, m, "DELETE", watchPath, "").wantError(t, 400, "bad_parameter")
}
