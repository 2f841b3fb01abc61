// Package browser opens pages in a headless Chromium, for tests. If Chromium is not installed, tests that need a browser are
// skipped. If RAFTLAB_REQUIRE_CHROMIUM is set, these tests fail instead.
package browser

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"raftlab/internal/testenv"
)

const timeout = 60 * time.Second

// Tab is an open page.
type Tab struct {
	Context context.Context
	t       *testing.T

	mu       sync.Mutex
	errors   []string
	requests []string
}

// shared is the browser that all tests of a test program use, because starting it takes seconds.
var shared struct {
	sync.Mutex
	context context.Context
	end     func()
}

// Main runs the tests of a package and ends the browser. Call browser.Main from TestMain.
func Main(m *testing.M) int {
	code := m.Run()
	if shared.end != nil {
		shared.end()
	}
	return code
}

func start(t *testing.T) context.Context {
	t.Helper()
	testenv.Long(t)
	path := ""
	for _, name := range []string{"chrome", "google-chrome", "chromium-browser", "chromium"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
		}
	}
	if path == "" && os.Getenv("RAFTLAB_REQUIRE_CHROMIUM") != "" {
		t.Fatal("RAFTLAB_REQUIRE_CHROMIUM is set, but Chromium is not in PATH; install it with apt-get install chromium")
	} else if path == "" {
		t.Skip("Chromium is not in PATH; install it with apt-get install chromium")
	}
	shared.Lock()
	defer shared.Unlock()
	if shared.context != nil {
		return shared.context
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("disable-dev-shm-usage", true), chromedp.Flag("disable-background-networking", true), chromedp.WSURLReadTimeout(timeout))
	allocated, end := chromedp.NewExecAllocator(context.Background(), options...)
	ctx, closeBrowser := chromedp.NewContext(allocated)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("Chromium at %s does not start: %v", path, err)
	}
	shared.context, shared.end = ctx, func() {
		closeBrowser()
		end()
	}
	return ctx
}

// Open opens an empty page. scheme is "light" or "dark"; width is in CSS pixels.
func Open(t *testing.T, width int64, scheme string) *Tab {
	t.Helper()
	tab := &Tab{t: t}
	ctx, closeTab := chromedp.NewContext(start(t), chromedp.WithListener(tab.listen))
	t.Cleanup(closeTab)
	tab.Context = ctx
	if err := chromedp.Do(ctx); err != nil { // no timeout here: the browser closes the page when the context of this call ends
		t.Fatalf("Chromium does not open a page: %v", err)
	}
	tab.Do(Command(network.Enable, network.EnableParams{}), Command(log.Enable, cdp.Empty{}), chromedp.EmulateViewport(width, 900),
		Command(emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}}))
	return tab
}

// Command returns a DevTools command as an action of chromedp.
func Command[P any](command cdp.Command[P, cdp.Empty], parameters P) chromedp.Action[chromedp.Void] {
	return chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		_, err := cdp.Call(ctx, target, command, parameters)
		return err
	})
}

func (tab *Tab) listen(event any) {
	tab.mu.Lock()
	defer tab.mu.Unlock()
	switch e := event.(type) {
	case *runtime.EventExceptionThrown:
		d := e.ExceptionDetails
		text := fmt.Sprintf("%s at %s:%d:%d", d.Text, d.URL, d.LineNumber+1, d.ColumnNumber+1)
		if d.Exception != nil {
			text += ": " + d.Exception.Description
		}
		tab.errors = append(tab.errors, text)
	case *runtime.EventConsoleAPICalled:
		if e.Type == runtime.ConsoleAPICalledTypeError || e.Type == runtime.ConsoleAPICalledTypeWarning {
			tab.errors = append(tab.errors, fmt.Sprintf("console: %s", e.Args[0].Value))
		}
	case *log.EventEntryAdded: // such as a violation of the content security policy
		if e.Entry.Level == log.EntryLevelError {
			tab.errors = append(tab.errors, e.Entry.Text+" "+e.Entry.URL)
		}
	case *network.EventRequestWillBeSent:
		tab.requests = append(tab.requests, e.Request.URL)
	}
}

// Do executes actions in the browser. If an action fails, the test fails immediately.
func (tab *Tab) Do(actions ...chromedp.Action[chromedp.Void]) {
	tab.t.Helper()
	for _, action := range actions {
		Value(tab, action)
	}
}

func Value[T any](tab *Tab, action chromedp.Action[T]) T {
	tab.t.Helper()
	ctx, cancel := context.WithTimeout(tab.Context, timeout)
	defer cancel()
	v, err := chromedp.Run(ctx, action)
	if err != nil {
		tab.t.Fatalf("in the browser: %v; errors of the page: %q", err, tab.Errors())
	}
	return v
}

// Text returns the value of a JavaScript expression as text.
func (tab *Tab) Text(expression string) string {
	tab.t.Helper()
	return Value(tab, chromedp.Evaluate[string]("String("+expression+")"))
}

// Await waits until a JavaScript expression is true, even while the browser loads another page. `what` describes this condition
// in the error message.
func (tab *Tab) Await(what, expression string) {
	tab.t.Helper()
	ctx, cancel := context.WithTimeout(tab.Context, timeout/2)
	defer cancel()
	for {
		is, err := chromedp.Run(ctx, chromedp.Evaluate[bool]("!!("+expression+")"))
		if err == nil && is {
			return
		}
		select {
		case <-ctx.Done():
			tab.t.Fatalf("in the browser: waiting until %s: %v; errors of the page: %q", what, err, tab.Errors())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (tab *Tab) Errors() []string {
	tab.mu.Lock()
	defer tab.mu.Unlock()
	return slices.Clone(tab.errors)
}

func (tab *Tab) Requests() []string {
	tab.mu.Lock()
	defer tab.mu.Unlock()
	return slices.Clone(tab.requests)
}

// If the environment variable RAFTLAB_SCREENSHOTS contains a directory, Picture saves a screenshot there.
func (tab *Tab) Picture(name string) {
	tab.t.Helper()
	if dir := os.Getenv("RAFTLAB_SCREENSHOTS"); dir != "" {
		if err := os.WriteFile(filepath.Join(dir, name+".png"), Value(tab, chromedp.CaptureScreenshot()), 0o644); err != nil {
			tab.t.Fatal(err)
		}
	}
}
