#include "go_asm.h"
#include "textflag.h"

#define SYS_exit_group 94

// The kernel calls onAbort(signal, info, context) by the C convention.
TEXT onAbort<>(SB), NOSPLIT|NOFRAME, $0
	MOVW 8(R1), R9 // info->si_code
	CMP  $const_sentToThread, R9
	BEQ  exit
	MOVD $·runtimeHandler(SB), R9
	MOVD (R9), R9
	JMP  (R9)

exit:
	MOVD $const_ExitCode, R0
	MOVD $SYS_exit_group, R8
	SVC
	RET

// func abortHandler() uintptr
TEXT ·abortHandler(SB), NOSPLIT, $0-8
	MOVD $onAbort<>(SB), R0
	MOVD R0, ret+0(FP)
	RET
