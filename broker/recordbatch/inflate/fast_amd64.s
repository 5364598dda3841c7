#include "go_asm.h"
#include "textflag.h"

// INPUT holds the next bits, and the low six bits of HAVE count those that precede IN.
// After a refill there are at least 56, and the bits above them are valid too.
#define IN        SI
#define OUT       DI
#define INPUT     DX
#define HAVE      CX
#define ENTRY     AX
#define FAR       BX // the entry of a distance
#define LITERALS  R8
#define DISTANCES R9
#define LENGTH    R10
#define DISTANCE  R11
#define REST      R12
#define FROM      R13
#define IN_LIMIT  R14
#define OUT_LIMIT R15

#define REFILL \
	SHLXQ HAVE, (IN), R10; \
	ORQ   R10, INPUT;      \
	MOVL  HAVE, R10;       \
	NOTL  R10;             \
	ANDL  $56, R10;        \
	SHRL  $3, R10;         \
	ADDQ  R10, IN;         \
	ORL   $56, HAVE

#define LOOK_UP \
	MOVL INPUT, ENTRY;                       \
	ANDL $((1<<const_literalBits)-1), ENTRY; \
	MOVL (LITERALS)(ENTRY*4), ENTRY

#define LITERAL \
	SHRXQ ENTRY, INPUT, INPUT; \
	SUBL  ENTRY, HAVE;         \
	SHRL  $16, ENTRY;          \
	MOVB  ENTRY, (OUT);        \
	INCQ  OUT;                 \
	LOOK_UP

// VALUE is entry.value. It uses FROM as scratch.
#define VALUE(entry, input, into) \
	BZHIQ entry, input, into; \
	RORXL $8, entry, FROM;    \
	SHRXQ FROM, into, into;   \
	MOVL  entry, FROM;        \
	SHRL  $16, FROM;          \
	ADDL  FROM, into

// func fastLoop(dst, src []byte, bit, out int, literal, distance *[1 << literalBits]entry) (nextBit, nextOut int)
TEXT ·fastLoop(SB), NOSPLIT, $0-96
	MOVQ dst_base+0(FP), OUT
	MOVQ dst_len+8(FP), OUT_LIMIT
	MOVQ src_base+24(FP), IN
	MOVQ src_len+32(FP), IN_LIMIT
	MOVQ literal+64(FP), LITERALS
	MOVQ distance+72(FP), DISTANCES
	LEAQ -const_marginBytes(OUT)(OUT_LIMIT*1), OUT_LIMIT
	LEAQ -16(IN)(IN_LIMIT*1), IN_LIMIT                   // a round refills at most twice
	ADDQ out+56(FP), OUT

	MOVQ    bit+48(FP), AX
	MOVQ    AX, BX
	SHRQ    $3, BX
	ANDL    $7, AX
	LEAQ    1(IN)(BX*1), IN
	MOVBLZX -1(IN), INPUT
	SHRXQ   AX, INPUT, INPUT
	MOVL    $8, HAVE
	SUBL    AX, HAVE
	REFILL
	LOOK_UP

	// A round starts with the entry of its first symbol. The lookup does not wait for the refill.
	PCALIGN $32
round:
	// Comparisons with a limit are signed, because the limit of a nil buffer is negative.
	CMPQ  IN, IN_LIMIT
	JGT   stop
	CMPQ  OUT, OUT_LIMIT
	JGT   stop
	REFILL
	TESTL $const_isLiteral, ENTRY
	JZ    match
	LITERAL
	TESTL $const_isLiteral, ENTRY
	JZ    matchAfterLiterals
	LITERAL
	TESTL $const_isLiteral, ENTRY
	JZ    matchAfterLiterals
	LITERAL
	TESTL $const_isLiteral, ENTRY
	JZ    matchAfterLiterals
	LITERAL
	JMP   round

matchAfterLiterals:
	REFILL

match:
	SHRXQ ENTRY, INPUT, REST
	MOVL  REST, FAR
	ANDL  $((1<<const_distanceBits)-1), FAR
	MOVL  (DISTANCES)(FAR*4), FAR
	VALUE(ENTRY, INPUT, LENGTH)
	VALUE(FAR, REST, DISTANCE)
	MOVL  ENTRY, FROM
	ANDL  FAR, FROM
	TESTL $const_isMatch, FROM
	JZ    stop
	MOVQ  OUT, FROM
	SUBQ  DISTANCE, FROM
	CMPQ  FROM, dst_base+0(FP)
	JLT   stop
	CMPL  DISTANCE, LENGTH
	JB    overlap

copy:
	SHRXQ   FAR, REST, INPUT
	SUBL    ENTRY, HAVE
	SUBL    FAR, HAVE
	LOOK_UP
	VMOVDQU (FROM), Y0
	VMOVDQU Y0, (OUT)
	VMOVDQU 32(FROM), Y0
	VMOVDQU Y0, 32(OUT)
	CMPL    LENGTH, $64
	JA      long
	ADDQ    LENGTH, OUT
	JMP     round

long:
	MOVL $64, REST

chunk:
	VMOVDQU (FROM)(REST*1), Y0
	VMOVDQU Y0, (OUT)(REST*1)
	ADDL    $32, REST
	CMPL    REST, LENGTH
	JB      chunk
	ADDQ    LENGTH, OUT
	JMP     round

overlap:
	CMPL DISTANCE, $32
	JAE  copy

stop:
	SUBQ    src_base+24(FP), IN
	SHLQ    $3, IN
	ANDL    $63, HAVE
	SUBQ    HAVE, IN
	SUBQ    dst_base+0(FP), OUT
	MOVQ    IN, nextBit+80(FP)
	MOVQ    OUT, nextOut+88(FP)
	VZEROUPPER
	RET
