package virtual

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/harness"
	"raftlab/harness/systems/httpkv"
	"raftlab/internal/harness/control"
)

// moment is enough virtual time for everything that needs no timer of a test.
const moment = time.Second

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func runDir(t *testing.T) *harness.RunDir {
	run, err := harness.CreateRunDir(t.TempDir(), "test", 1, time.Now())
	must(t, err)
	return run
}

// started returns a cluster with the running node n1. The test must be in a bubble.
func started(t *testing.T, run func(context.Context, *Node) error) *Cluster {
	return startedWith(t, Backend{Run: run, Disks: true})
}

func startedWith(t *testing.T, b Backend) *Cluster {
	c := b.cluster()
	c.run, c.clients = runDir(t), c.network.Start(control.ClientSide)
	c.add()
	must(t, c.Start(t.Context(), "n1"))
	t.Cleanup(func() { c.Close(context.Background()) })
	time.Sleep(moment)
	return c
}

// eachEnd runs a test for each way in which a process can end. The first process of n1 calls `first`, and its
// successor calls `second`.
func eachEnd(t *testing.T, first, second func(*testing.T, context.Context, *Node)) {
	for _, end := range []string{"SIGKILL", "SIGTERM", "power cut", "error", "panic"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				starts := 0
				c := started(t, func(ctx context.Context, self *Node) error {
					if starts++; starts == 2 {
						second(t, ctx, self)
						return nil
					}
					first(t, ctx, self)
					switch end {
					case "error":
						return errors.New(end)
					case "panic":
						panic(end)
					}
					<-ctx.Done()
					return nil
				})
				switch end {
				case "SIGKILL":
					must(t, c.Kill(t.Context(), "n1", syscall.SIGKILL))
				case "SIGTERM":
					must(t, c.Kill(t.Context(), "n1", syscall.SIGTERM))
				case "power cut":
					must(t, c.CutPower(t.Context(), []string{"n1"}, control.PowerCut{}))
				}
				time.Sleep(moment)
				synctest.Wait()
				must(t, c.Start(t.Context(), "n1"))
				time.Sleep(moment)
				if synctest.Wait(); starts != 2 {
					t.Errorf("the node has started %d times instead of twice", starts)
				}
			})
		})
	}
}

// later calls do soon after the end of a process, in a goroutine that has survived it.
func later(ctx context.Context, do func()) {
	context.AfterFunc(ctx, func() { time.Sleep(moment / 2); do() })
}

func TestWhatAnEndedProcessStillWritesIsLost(t *testing.T) {
	eachEnd(t, func(t *testing.T, ctx context.Context, self *Node) {
		later(ctx, func() {
			os.WriteFile(filepath.Join(self.Data, "late"), nil, 0o600)
			self.FS.Create("late")
		})
	}, func(t *testing.T, _ context.Context, self *Node) {
		if _, err := os.Stat(filepath.Join(self.Data, "late")); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the file exists in Node.Data (error %v)", err)
		}
		if _, err := self.FS.Open("late"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("the file exists in Node.FS (error %v)", err)
		}
	})
}

func TestTheEndOfAProcessReleasesItsLockFiles(t *testing.T) {
	lock := func(t *testing.T, _ context.Context, self *Node) {
		if _, err := self.FS.Lock("lock"); err != nil {
			t.Error(err)
		}
	}
	eachEnd(t, lock, lock)
}

func TestTheNextProcessFindsTheFilesWithTheirPermissions(t *testing.T) {
	eachEnd(t, func(t *testing.T, _ context.Context, self *Node) {
		keys := filepath.Join(self.Data, "keys")
		if err := errors.Join(os.Mkdir(keys, 0o700), os.WriteFile(filepath.Join(keys, "1"), []byte("secret"), 0o600), os.Symlink("1", filepath.Join(keys, "latest"))); err != nil {
			t.Error(err)
		}
	}, func(t *testing.T, _ context.Context, self *Node) {
		if text, err := os.ReadFile(filepath.Join(self.Data, "keys", "latest")); string(text) != "secret" {
			t.Errorf("the file contains %q (error %v)", text, err)
		}
		for name, want := range map[string]fs.FileMode{"keys": 0o700, "keys/1": 0o600} {
			if info, err := os.Stat(filepath.Join(self.Data, name)); err != nil {
				t.Error(err)
			} else if info.Mode().Perm() != want {
				t.Errorf("%s has the mode %v instead of %v", name, info.Mode().Perm(), want)
			}
		}
	})
}

// Many correct programs panic or call log.Fatal after these errors, which would end the test program.
func TestAnEndedProcessGetsNoErrorFromServeOrFromAWrite(t *testing.T) {
	eachEnd(t, func(t *testing.T, ctx context.Context, self *Node) {
		listener, _ := self.Listen("tcp", self.Address)
		file, _ := self.FS.Create("log")
		server := &http.Server{}
		go func() {
			if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
				t.Errorf("Serve: %v", err)
			}
		}()
		later(ctx, func() {
			_, written := file.WriteAt([]byte("x"), 0)
			_, logged := self.Log.Write([]byte("x"))
			_, created := self.FS.Create("next")
			if err := errors.Join(written, logged, created, file.Sync(), file.Close(), self.FS.Rename("next", "log"), self.FS.SyncDir("."), server.Close()); err != nil {
				t.Error(err)
			}
		})
	}, func(*testing.T, context.Context, *Node) {})
}

func TestTheSyncAtWhichThePowerFailsReturnsNoErrorAndNothingIsSentAfterIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var synced, sent error
		c := started(t, func(ctx context.Context, self *Node) error {
			self.Listen("tcp", self.Address)
			conn, _ := self.Dial("tcp", self.Address)
			file, _ := self.FS.Create("log")
			self.FS.SyncDir(".")
			time.Sleep(2 * moment)
			file.WriteAt([]byte("x"), 0)
			synced = file.Sync()
			_, sent = conn.Write([]byte("ok"))
			return nil
		})
		must(t, c.CutPower(t.Context(), []string{"n1"}, control.PowerCut{Hold: time.Minute}))
		time.Sleep(moment)
		if counts, _ := c.DiskCounters(t.Context(), "n1"); synced != nil || sent == nil || counts.Lost == 0 {
			t.Errorf("Sync returned %v, the reply after it returned %v, and the disk lost %d bytes", synced, sent, counts.Lost)
		}
	})
}

func TestAPauseEndsWithItsProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := started(t, func(ctx context.Context, _ *Node) error { <-ctx.Done(); return nil })
		must(t, c.Pause(t.Context(), "n1"))
		must(t, c.Kill(t.Context(), "n1", syscall.SIGTERM))
		time.Sleep(moment)
		must(t, c.Start(t.Context(), "n1"))
		if probe, _ := c.Probe(t.Context(), "n1"); probe.State != harness.Running || !reachable(t, c) {
			t.Errorf("the next process is %v, or its network is still cut", probe.State)
		}
	})
}

func TestAPausedNodeDoesNotAnswerANewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var connected atomic.Bool
		c := started(t, func(ctx context.Context, self *Node) error {
			if self.Listen("tcp", self.Address); self.Name == "n2" {
				_, err := self.DialContext(ctx, "tcp", self.Peers[0])
				connected.Store(err == nil)
			}
			<-ctx.Done()
			return nil
		})
		must(t, c.Pause(t.Context(), "n1"))
		_, err := c.Add(t.Context())
		must(t, err)
		if time.Sleep(moment); connected.Load() {
			t.Error("the new node has connected to the paused one")
		}
		must(t, c.Resume(t.Context(), "n1"))
		if time.Sleep(moment); !connected.Load() {
			t.Error("the new node has not connected after the pause")
		}
	})
}

func TestAClusterThatCannotStartNamesTheCause(t *testing.T) {
	wait := func(ctx context.Context, _ *Node) error { <-ctx.Done(); return nil }
	for want, b := range map[string]Backend{
		"Latency is -1s; it must not be negative": {Run: wait, Latency: -time.Second},
		"Buffer is -1; it must not be negative":   {Run: wait, Buffer: -1},
		"n1 did not listen":                       {Run: wait},
		"Run must not return before":              {Run: func(context.Context, *Node) error { return nil }},
		"no configuration":                        {Run: func(context.Context, *Node) error { return errors.New("no configuration") }},
		"n1 does not listen at its address": {Run: func(ctx context.Context, self *Node) error {
			self.Listen("tcp", ":80")
			return wait(ctx, self)
		}},
	} {
		t.Run(want, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), moment)
				defer cancel()
				_, err := b.Start(ctx, &httpkv.System{}, 1, runDir(t))
				if err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(want, "listen") && strings.Contains(err.Error(), "not listen") {
					t.Errorf("want an error with %q as the only cause, got: %v", want, err)
				}
			})
		})
	}
}

func TestAStartInRealTimeIsRefused(t *testing.T) {
	_, err := Backend{Run: func(context.Context, *Node) error { return nil }}.Start(t.Context(), &httpkv.System{}, 1, runDir(t))
	if !errors.Is(err, control.ErrOption) || !strings.Contains(err.Error(), "chaostest.Virtual") {
		t.Errorf("want an error that names chaostest.Virtual, got: %v", err)
	}
}

func TestAFaultThatTheNodesCannotNoticeIsExplained(t *testing.T) {
	for want, fault := range map[string]func(context.Context, *Cluster) error{
		"Node.Now": func(ctx context.Context, c *Cluster) error { return c.SetClock(ctx, "n1", time.Second) },
		"Node.FS":  func(ctx context.Context, c *Cluster) error { return c.SetDisk(ctx, "n1", control.Disk{Full: true}) },
	} {
		for _, uses := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c := started(t, func(ctx context.Context, self *Node) error {
					if file, _ := self.FS.Create("log"); uses {
						file.WriteAt([]byte(self.Now().String()), 0)
					}
					<-ctx.Done()
					return nil
				})
				b := c.backend.WithSeed(1).(Backend)
				b.latest.Store(c)
				must(t, fault(t.Context(), c))
				if err := b.Explain(); uses != (err == nil) || err != nil && !strings.Contains(err.Error(), want) {
					t.Errorf("the node uses %s: %v; the explanation is: %v", want, uses, err)
				}
			})
		}
	}
}

// A process that survived the cut would write to files that store nothing.
func TestALatePowerCutEndsTheProcessThatRunsThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var latest context.Context
		c := started(t, func(ctx context.Context, _ *Node) error { latest = ctx; <-ctx.Done(); return nil })
		cut := make(chan error)
		go func() { cut <- c.CutPower(t.Context(), []string{"n1"}, control.PowerCut{Keep: "some"}) }()
		time.Sleep(moment)
		must(t, c.Kill(t.Context(), "n1", syscall.SIGKILL))
		must(t, c.Start(t.Context(), "n1"))
		must(t, <-cut)
		if latest.Err() == nil {
			t.Error("the second process still runs after the power cut")
		}
	})
}

func TestAnUnknownDiskFaultIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := started(t, func(ctx context.Context, _ *Node) error { <-ctx.Done(); return nil })
		for want, err := range map[string]error{
			"none, some or all": c.CutPower(t.Context(), []string{"n1"}, control.PowerCut{Keep: "nothing"}),
			"EIO or ENOSPC":     c.SetDisk(t.Context(), "n1", control.Disk{SyncError: "EWHAT"}),
		} {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("want an error that names %s, got %v", want, err)
			}
		}
	})
}

// reachable reports whether the machine of n1 answers the clients.
func reachable(t *testing.T, c *Cluster) bool {
	ctx, cancel := context.WithTimeout(t.Context(), moment)
	defer cancel()
	_, err := c.clients.Dial(ctx, "tcp", "n1:1")
	return errors.Is(err, syscall.ECONNREFUSED)
}

func TestAKillEndsAPauseThatBeganMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := started(t, func(ctx context.Context, _ *Node) error { <-ctx.Done(); return nil })
		go c.Pause(t.Context(), "n1")
		if err := c.Kill(t.Context(), "n1", syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		if !reachable(t, c) {
			t.Error("the node is still cut off from the clients")
		}
	})
}

func TestAPowerCutOfTheDiskSilencesTheNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := started(t, func(ctx context.Context, self *Node) error {
			_, err := self.Listen("tcp", self.Address)
			<-ctx.Done()
			return err
		})
		near, err := c.clients.Dial(t.Context(), "tcp", "n1:7000")
		must(t, err)
		must(t, c.CutPower(t.Context(), []string{"n1"}, control.PowerCut{}))
		near.SetReadDeadline(time.Now().Add(time.Second))
		_, read := near.Read(make([]byte, 1))
		if answers := reachable(t, c); answers || !errors.Is(read, os.ErrDeadlineExceeded) {
			t.Errorf("the read returned %v, and the machine answers: %v", read, answers)
		}
	})
}
