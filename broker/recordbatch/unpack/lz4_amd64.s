#include "go_asm.h"
#include "textflag.h"
#include "copy_amd64.h"

// IN and OUT advance only after a whole sequence. At the top of the loop each is at
// most its limit, which lies slackBytes before the end of its buffer.
#define IN        SI
#define OUT       DI
#define IN_LIMIT  R11
#define OUT_LIMIT R12
#define OUT_START R13
#define NEXT      R8  // in src
#define TO        R9  // where the match starts
#define END       R10 // where the match ends
#define LITERALS  CX
#define LENGTH    AX
#define DISTANCE  DX
#define FROM      BX

// func lz4Loop(dst, src []byte, in, out int) (nextIn, nextOut int)
TEXT ·lz4Loop(SB), NOSPLIT, $0-80
	MOVQ dst_base+0(FP), OUT_START
	MOVQ dst_len+8(FP), OUT_LIMIT
	MOVQ src_base+24(FP), IN
	MOVQ src_len+32(FP), IN_LIMIT
	MOVQ out+56(FP), OUT
	LEAQ -const_slackBytes(OUT_START)(OUT_LIMIT*1), OUT_LIMIT
	LEAQ -const_slackBytes(IN)(IN_LIMIT*1), IN_LIMIT
	ADDQ in+48(FP), IN
	ADDQ OUT_START, OUT

	// Comparisons with a limit are signed, because the limit of a nil buffer is negative.
	CMPQ OUT, OUT_LIMIT
	JGT  stop
	CMPQ IN, IN_LIMIT
	JGT  stop

	PCALIGN $32
sequence:
	// The upper half of the token counts the literals. At 15, the next byte is added.
	MOVBLZX (IN), LENGTH
	MOVBLZX 1(IN), BX
	RORXL   $4, LENGTH, LITERALS
	ANDL    $15, LITERALS
	ADDL    $15, BX
	CMPL    LENGTH, $0xf0
	CMOVLCC BX, LITERALS
	SBBQ    NEXT, NEXT
	LEAQ    2(IN)(NEXT*1), NEXT
	LEAQ    (OUT)(LITERALS*1), TO
	CMPL    LITERALS, $32
	JA      manyLiterals
	COPY32(NEXT, OUT)

match:
	// The lower half is the length of the match, extended in the same way.
	ADDQ    LITERALS, NEXT
	MOVWLZX (NEXT), DISTANCE
	MOVBLZX 2(NEXT), BX
	ANDL    $15, LENGTH
	ADDL    $15, BX
	CMPL    LENGTH, $15
	CMOVLCC BX, LENGTH
	SBBQ    $-3, NEXT
	ADDL    $const_lz4MatchBytesMin, LENGTH
	LEAQ    (TO)(LENGTH*1), END
	CMPQ    END, OUT_LIMIT
	JGT     stop
	MOVQ    TO, FROM
	SUBQ    DISTANCE, FROM
	CMPQ    FROM, OUT_START
	JLT     stop
	CMPL    DISTANCE, LENGTH
	JB      anyMatch
	CMPL    LENGTH, $64
	JA      anyMatch
	COPY64(FROM, TO)

copied:
	MOVQ NEXT, IN
	MOVQ END, OUT
	CMPQ IN, IN_LIMIT
	JLE  sequence

stop:
	SUBQ src_base+24(FP), IN
	SUBQ OUT_START, OUT
	MOVQ IN, nextIn+64(FP)
	MOVQ OUT, nextOut+72(FP)
	VZEROUPPER
	RET

manyLiterals:
	CMPL LITERALS, $(15+255)
	JEQ  stop
	LEAQ (NEXT)(LITERALS*1), BX
	CMPQ BX, IN_LIMIT
	JGT  stop
	CMPQ TO, OUT_LIMIT
	JGT  stop
	MOVQ NEXT, FROM
	MOVQ OUT, DX
	COPY_UNTIL(FROM, DX, TO, literals)
	JMP  match

anyMatch:
	CMPL  LENGTH, $(const_lz4MatchBytesMin+15+255)
	JEQ   stop
	TESTL DISTANCE, DISTANCE
	JZ    stop
	COPY_MATCH(FROM, TO, END, DX, copied)
