#include "textflag.h"

// _rt0_agent is that of entry_linux_amd64.s.
TEXT _rt0_agent(SB), NOSPLIT|NOFRAME, $0
	MOVD	0(RSP), R3
	ADD	$16, RSP, R4
	ADD	R3<<3, R4, R4

next:
	MOVD.P	8(R4), R5
	CBZ	R5, done
	MOVBU	0(R5), R3
	CMP	$'G', R3
	BNE	next
	MOVBU	1(R5), R3
	CMP	$'O', R3
	BNE	next
	MOVD	$1, R3
	MOVB	R3, 0(R5)
	JMP	next

done:
	JMP	_rt0_arm64_linux(SB)
