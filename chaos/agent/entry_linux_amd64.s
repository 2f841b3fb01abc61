#include "textflag.h"

// _rt0_agent hides the variables that begin with GO, and then starts the Go runtime: see package hiddenenv. The stack has argc, and then the
// pointers to the arguments and to the variables. A null pointer ends each list (System V ABI, "Initial Process Stack").
TEXT _rt0_agent(SB), NOSPLIT|NOFRAME, $0
	MOVQ	0(SP), AX
	LEAQ	16(SP)(AX*8), SI

next:
	MOVQ	(SI), DI
	ADDQ	$8, SI
	TESTQ	DI, DI
	JEQ	done
	CMPB	0(DI), $'G'
	JNE	next
	CMPB	1(DI), $'O'
	JNE	next
	MOVB	$1, 0(DI)
	JMP	next

done:
	JMP	_rt0_amd64_linux(SB)
