package main

import "syscall"

// dieWithParent covers a kill of both raftd lock and its guard, but only for the command itself. Linux sends the signal when the thread
// that has started the command ends (PR_SET_PDEATHSIG in prctl(2)).
func dieWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGKILL }
