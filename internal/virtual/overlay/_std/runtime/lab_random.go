package runtime

import (
	"internal/abi"
	"unsafe"
)

// labStream is the generator SplitMix64.
type labStream uint64

//go:nosplit
func (s *labStream) next() uint64 {
	*s += 0x9e3779b97f4a7c15
	return labMix(uint64(*s))
}

//go:nosplit
func labMix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

//go:nosplit
func (s *labStream) below(n uint32) uint32 { return uint32(s.next() >> 32 * uint64(n) >> 32) }

//go:nosplit
func labRandn(n uint32) uint32 {
	if labInside() {
		return lab.order.below(n)
	}
	return cheaprandn(n)
}

//go:nosplit
func labProgramStream() *labStream {
	if getg().labLogs > 0 {
		return &lab.logs
	}
	return &lab.program
}

// LabRandom replaces the random bytes of the kernel.
func LabRandom(b []byte) {
	for i := range b {
		b[i] = byte(lab.program.next())
	}
}

// labHashes reports whether typehash must call labHash.
func labHashes(t *_type) bool {
	return t.Pointers() && t.Kind() != abi.String && t.Kind() != abi.Interface
}

// labHash is like typehash, but the hash of a pointer does not depend on its address.
func labHash(t *_type, p unsafe.Pointer, h uintptr) uintptr {
	if !labHashes(t) {
		return typehash(t, p, h)
	}
	switch t.Kind() {
	case abi.Pointer, abi.Chan, abi.UnsafePointer:
		return uintptr(labMix(labNumber(*(*unsafe.Pointer)(p)) + uint64(h)))
	case abi.Array:
		a := (*arraytype)(unsafe.Pointer(t))
		for i := range a.Len {
			h = labHash(a.Elem, add(p, i*a.Elem.Size_), h)
		}
	case abi.Struct:
		for _, f := range (*structtype)(unsafe.Pointer(t)).Fields {
			if !f.Name.IsBlank() {
				h = labHash(f.Typ, add(p, f.Offset), h)
			}
		}
	default:
		panic(errorString("hash of unhashable type " + toRType(t).string()))
	}
	return h
}

// labNumber numbers pointers in the order of their first use as a key. The number is stored in the kind of record with which synctest marks
// a WaitGroup, because the garbage collector frees that record together with the object.
func labNumber(p unsafe.Pointer) uint64 {
	span := spanOfHeap(uintptr(p))
	if span == nil { // a global variable has a fixed address, and a pointer into a stack is the key of no map
		return uint64(uintptr(p))
	}
	if getOrSetBubbleSpecial(p, 0, false) == bubbleAssocUnbubbled {
		lab.pointers++
		getOrSetBubbleSpecial(p, lab.pointers, true)
	}
	mp := acquirem()
	span.ensureSwept()
	lock(&span.speciallock)
	record, _ := span.specialFindSplicePoint(uintptr(p)-span.base(), _KindSpecialBubble)
	number := (*specialBubble)(unsafe.Pointer(*record)).bubbleid
	unlock(&span.speciallock)
	releasem(mp)
	return number
}
