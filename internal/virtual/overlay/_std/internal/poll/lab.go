package poll

// Lab replaces the functions runtime_pollOpen, runtime_pollWait and so on. Package labguest sets it.
var Lab interface {
	ServerInit()
	Open(fd uintptr) (ctx uintptr, errno int)
	Close(ctx uintptr)
	Wait(ctx uintptr, mode int) int
	WaitCanceled(ctx uintptr, mode int)
	Reset(ctx uintptr, mode int) int
	SetDeadline(ctx uintptr, d int64, mode int)
	Unblock(ctx uintptr)
}

// The results of Wait and Reset.
const LabReady, LabClosing, LabTimeout = pollNoError, pollErrClosing, pollErrTimeout
