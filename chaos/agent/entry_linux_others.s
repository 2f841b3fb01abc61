//go:build linux && !amd64 && !arm64

#include "textflag.h"

// _rt0_agent hides nothing on the architectures for which raftlab has no packages. It only lets raftd's image build there.
TEXT _rt0_agent(SB), NOSPLIT|NOFRAME, $0
#ifdef GOARCH_386
	JMP	_rt0_386_linux(SB)
#endif
#ifdef GOARCH_arm
	JMP	_rt0_arm_linux(SB)
#endif
#ifdef GOARCH_loong64
	JMP	_rt0_loong64_linux(SB)
#endif
#ifdef GOARCH_ppc64le
	JMP	_rt0_ppc64le_linux(SB)
#endif
#ifdef GOARCH_riscv64
	JMP	_rt0_riscv64_linux(SB)
#endif
#ifdef GOARCH_s390x
	JMP	_rt0_s390x_linux(SB)
#endif
