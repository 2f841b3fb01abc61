//go:build linux && amd64

package instruction

func cpuid(leaf, sub uint32) (a, b, c, d uint32)

// Processor answers cpuid. It remembers the answers, because the instruction is slow in a virtual machine.
type Processor map[[2]uint32][4]uint32

// CPUID returns eax, ebx, ecx and edx of the real processor, without the number of the core, and without the features that do not repeat.
// The bits are those of the Intel SDM, volume 2A, table 3-8.
func (p Processor) CPUID(leaf, sub uint32) [4]uint32 {
	key := [2]uint32{leaf, sub}
	if answer, known := p[key]; known {
		return answer
	}

	a, b, c, d := cpuid(leaf, sub)
	switch {
	case leaf == 1:
		const rdrand = 1 << 30
		b &= 0xffffff
		c &^= rdrand
	case leaf == 7 && sub == 0:
		const hle, rtm, rdseed, waitpkg, rdpid = 1 << 4, 1 << 11, 1 << 18, 1 << 5, 1 << 22
		b &^= hle | rtm | rdseed
		c &^= waitpkg | rdpid
	case leaf == 0xb || leaf == 0x1f || leaf == 0x80000026:
		d = 0
	case leaf == 0x1a || leaf == 0x8000001e:
		a, b, c, d = 0, 0, 0, 0
	}

	p[key] = [4]uint32{a, b, c, d}
	return p[key]
}
