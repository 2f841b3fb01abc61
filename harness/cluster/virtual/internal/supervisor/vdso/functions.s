//go:build linux && amd64

#include "go_asm.h"
#include "textflag.h"

// These functions are copied into the library, so they follow the calling convention of C.

// READ leaves the monotonic time in AX and the Clock in R8, or jumps to slow.
#define READ \
	MOVQ $(const_Address+const_pageSize), R8; \
	DECQ Clock_Budget(R8); \
	JLE  slow; \
	ADDQ $100, Clock_Monotonic(R8); \
	MOVQ Clock_Monotonic(R8), AX

#define TO_WALL \
	ADDQ Clock_Wall(R8), AX; \
	INCQ Clock_WallReads(R8)

// DIVIDE leaves the quotient in AX, and the remainder in DX.
#define DIVIDE(by) \
	XORL DX, DX; \
	MOVL $by, CX; \
	DIVQ CX

#define CALL_KERNEL(number) \
	MOVL $number, AX; \
	SYSCALL; \
	RET

TEXT clockGettime<>(SB), NOSPLIT|NOFRAME, $0
	CMPL DI, $7
	JHI  slow
	MOVL $0x0c, AX // the clocks of CPU time
	BTL  DI, AX
	JCS  slow
	READ
	MOVL $0x21, CX // CLOCK_REALTIME and CLOCK_REALTIME_COARSE
	BTL  DI, CX
	JCC  store
	TO_WALL

store:
	DIVIDE(1000000000)
	MOVQ AX, (SI)
	MOVQ DX, 8(SI)
	XORL AX, AX
	RET

slow:
	CALL_KERNEL(228)

TEXT gettimeofday<>(SB), NOSPLIT|NOFRAME, $0
	TESTQ DI, DI
	JEQ   slow
	READ
	TO_WALL
	DIVIDE(1000)
	DIVIDE(1000000)
	MOVQ  AX, (DI)
	MOVQ  DX, 8(DI)
	TESTQ SI, SI
	JEQ   end
	MOVQ  $0, (SI)

end:
	XORL AX, AX
	RET

slow:
	CALL_KERNEL(96)

TEXT time<>(SB), NOSPLIT|NOFRAME, $0
	READ
	TO_WALL
	DIVIDE(1000000000)
	TESTQ DI, DI
	JEQ   end
	MOVQ  AX, (DI)

end:
	RET

slow:
	CALL_KERNEL(201)

TEXT getcpu<>(SB), NOSPLIT|NOFRAME, $0
	XORL  AX, AX
	TESTQ DI, DI
	JEQ   node
	MOVL  AX, (DI)

node:
	TESTQ SI, SI
	JEQ   end
	MOVL  AX, (SI)

end:
	RET

TEXT ·functions(SB), NOSPLIT, $0-32
	LEAQ clockGettime<>(SB), AX
	MOVQ AX, a+0(FP)
	LEAQ gettimeofday<>(SB), AX
	MOVQ AX, b+8(FP)
	LEAQ time<>(SB), AX
	MOVQ AX, c+16(FP)
	LEAQ getcpu<>(SB), AX
	MOVQ AX, d+24(FP)
	RET
