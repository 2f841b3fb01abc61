//go:build linux && amd64

package tracee

import (
	"bytes"
	"unsafe"

	"golang.org/x/sys/unix"
)

const pageSize = 4096

func (t *Thread) transfer(call uintptr, address Pointer, b []byte) bool {
	if len(b) == 0 {
		return true
	}

	local := unix.Iovec{Base: &b[0], Len: uint64(len(b))}
	remote := unix.RemoteIovec{Base: uintptr(address), Len: len(b)}
	n, _, _ := unix.RawSyscall6(call, uintptr(t.TID), uintptr(unsafe.Pointer(&local)), 1, uintptr(unsafe.Pointer(&remote)), 1, 0)
	return int(n) == len(b)
}

// TryRead fills b from the memory of the thread, and reports whether it could.
func (t *Thread) TryRead(address Pointer, b []byte) bool {
	return t.transfer(unix.SYS_PROCESS_VM_READV, address, b)
}

// Read fills b from the memory of the thread.
func (t *Thread) Read(address Pointer, b []byte) {
	if !t.TryRead(address, b) {
		panic(unix.EFAULT)
	}
}

// Write copies b into the memory of the thread.
func (t *Thread) Write(address Pointer, b []byte) {
	if !t.transfer(unix.SYS_PROCESS_VM_WRITEV, address, b) {
		panic(unix.EFAULT)
	}
}

// Poke writes to code, which the program itself cannot change.
func (t *Thread) Poke(address Pointer, b []byte) {
	_, err := unix.PtracePokeText(t.TID, uintptr(address), b)
	Check("change the code of a program", err)
}

// Text reads a path.
func (t *Thread) Text(address Pointer) string {
	var text []byte
	for len(text) < unix.PathMax {
		part := make([]byte, min(256, pageSize-address%pageSize)) // the next page may be missing
		t.Read(address, part)

		before, _, ends := bytes.Cut(part, []byte{0})
		text = append(text, before...)
		if ends {
			return string(text)
		}
		address += Pointer(len(part))
	}
	panic(unix.ENAMETOOLONG)
}

// Bytes returns the memory of values that contain no pointers.
func Bytes[T any](values ...T) []byte {
	var one T
	return unsafe.Slice((*byte)(unsafe.Pointer(unsafe.SliceData(values))), len(values)*int(unsafe.Sizeof(one)))
}

// Memory is a Thread, or something that contains one.
type Memory interface {
	Read(address Pointer, b []byte)
	Write(address Pointer, b []byte)
}

// GetAll reads n values.
func GetAll[T any](m Memory, address Pointer, n int) []T {
	values := make([]T, n)
	m.Read(address, Bytes(values...))
	return values
}

// Get reads a value.
func Get[T any](m Memory, address Pointer) T { return GetAll[T](m, address, 1)[0] }

// Put writes values.
func Put[T any](m Memory, address Pointer, values ...T) { m.Write(address, Bytes(values...)) }

// Offer writes values for a result that a program declines with a null pointer.
func Offer[T any](m Memory, address Pointer, values ...T) {
	if address != 0 {
		Put(m, address, values...)
	}
}

// MemoryOf returns the memory of a variable that contains no pointers.
func MemoryOf[T any](v *T) []byte { return Bytes(unsafe.Slice(v, 1)...) }
