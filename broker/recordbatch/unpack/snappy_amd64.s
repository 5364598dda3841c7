#include "go_asm.h"
#include "textflag.h"
#include "copy_amd64.h"

// IN and OUT advance only after a whole element. At the top of the loop, slackBytes
// follow OUT and the tag at IN.
#define IN        SI
#define OUT       DI
#define IN_LIMIT  R11
#define OUT_LIMIT R12
#define OUT_START R13
#define TAGS      R10
#define STEP      R8 // the bytes of the element after its tag
#define TAG       AX
#define LENGTH    CX
#define DISTANCE  DX
#define FROM      BX

// func snappyLoop(dst, src []byte, in, out int, tags *[256]snappyTag) (nextIn, nextOut int)
TEXT ·snappyLoop(SB), NOSPLIT, $0-88
	MOVQ dst_base+0(FP), OUT_START
	MOVQ dst_len+8(FP), OUT_LIMIT
	MOVQ src_base+24(FP), IN
	MOVQ src_len+32(FP), IN_LIMIT
	MOVQ out+56(FP), OUT
	MOVQ tags+64(FP), TAGS
	LEAQ -const_slackBytes(OUT_START)(OUT_LIMIT*1), OUT_LIMIT
	LEAQ (-const_slackBytes-1)(IN)(IN_LIMIT*1), IN_LIMIT
	ADDQ in+48(FP), IN
	ADDQ OUT_START, OUT
	JMP  more

	// Literals and copies take the same path, and differ only in their source.
	PCALIGN $32
element:
	MOVBLZX (IN), TAG
	MOVWLZX 1(IN), DISTANCE
	MOVL    snappyTag_length(TAGS)(TAG*8), LENGTH
	ANDW    snappyTag_distanceMask(TAGS)(TAG*8), DISTANCE
	ADDW    snappyTag_distanceBase(TAGS)(TAG*8), DISTANCE
	MOVQ    OUT, FROM
	SUBQ    DISTANCE, FROM
	LEAL    4(TAG), STEP
	SHRL    $2, STEP
	CMPQ    FROM, OUT_START
	JLT     stop
	CMPL    DISTANCE, LENGTH
	JB      unusual
	INCQ    IN
	ANDL    $3, TAG
	CMOVQEQ IN, FROM
	CMOVLNE TAG, STEP
	COPY64(FROM, OUT)
	ADDQ    STEP, IN
	ADDQ    LENGTH, OUT

more:
	// Comparisons with a limit are signed, because the limit of a nil buffer is negative.
	CMPQ OUT, OUT_LIMIT
	JGT  stop
	CMPQ IN, IN_LIMIT
	JLE  element

stop:
	SUBQ src_base+24(FP), IN
	SUBQ OUT_START, OUT
	MOVQ IN, nextIn+72(FP)
	MOVQ OUT, nextOut+80(FP)
	VZEROUPPER
	RET

unusual:
	CMPL  TAG, $(const_snappyShortMax<<2)
	JEQ   longLiteral
	TESTL DISTANCE, DISTANCE
	JZ    stop

	// The copy overlaps its source. The kind of its tag is the size of its distance.
	MOVQ OUT, R9
	ADDQ LENGTH, OUT
	CMPQ OUT, OUT_LIMIT
	JGT  undo
	ANDL $3, TAG
	LEAQ 1(IN)(TAG*1), IN
	COPY_MATCH(FROM, R9, OUT, DX, more)

longLiteral:
	MOVBLZX 1(IN), LENGTH
	LEAQ    2(IN), FROM
	LEAQ    1(FROM)(LENGTH*1), AX
	MOVQ    OUT, R9
	LEAQ    1(OUT)(LENGTH*1), OUT
	CMPQ    AX, IN_LIMIT
	JGT     undo
	CMPQ    OUT, OUT_LIMIT
	JGT     undo
	MOVQ    AX, IN
	COPY_UNTIL(FROM, R9, OUT, literal)
	JMP     more

undo:
	MOVQ R9, OUT
	JMP  stop
