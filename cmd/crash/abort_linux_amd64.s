#include "go_asm.h"
#include "textflag.h"

#define SYS_exit_group 231

// The kernel calls onAbort(signal, info, context) by the C convention.
TEXT onAbort<>(SB), NOSPLIT|NOFRAME, $0
	CMPL 8(SI), $const_sentToThread // info->si_code
	JEQ  exit
	MOVQ ·runtimeHandler(SB), AX
	JMP  AX

exit:
	MOVL $const_ExitCode, DI
	MOVL $SYS_exit_group, AX
	SYSCALL
	RET

// func abortHandler() uintptr
TEXT ·abortHandler(SB), NOSPLIT, $0-8
	LEAQ onAbort<>(SB), AX
	MOVQ AX, ret+0(FP)
	RET
