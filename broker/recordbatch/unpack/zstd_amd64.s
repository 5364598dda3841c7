#include "go_asm.h"
#include "textflag.h"
#include "copy_amd64.h"

// The bit stream is read from its end. INPUT holds the eight bytes at IN, and its lowest
// BITS bits are unread. At the top of the loop, OUT is at least slackBytes before the
// end of dst, and LITERAL is at most the end of the literals.
#define S              R14
#define IN             R11
#define INPUT           DX
#define BITS           CX
#define COUNT          R15
#define LITERALS_STATE R8
#define DISTANCE_STATE R9
#define LENGTH_STATE   R10
#define LITERALS       R12
#define LENGTH         R13
#define DISTANCE       BX
#define LITERAL        SI
#define OUT            DI

// While bits are read, AX and BP are scratch. Afterwards they have these roles.
#define TO   AX
#define FROM BP
#define END  OUT

#define CELL(table, state, field) (table+fseTable_cells+field)(S)(state*8)

// TAKE reads AX bits.
#define TAKE(into) \
	SUBQ  AX, BITS;         \
	SHRXQ BITS, INPUT, into; \
	BZHIQ AX, into, into

#define VALUE(table, state, into) \
	MOVBLZX CELL(table, state, cell_valueBits), AX; \
	TAKE(into);                                     \
	ADDL    CELL(table, state, cell_valueBase), into

#define NEXT_STATE(table, state) \
	MOVBLZX CELL(table, state, cell_stateBits), AX;    \
	MOVWLZX CELL(table, state, cell_stateBase), state; \
	SUBQ    AX, BITS;                                  \
	SHRXQ   BITS, INPUT, BP;                            \
	BZHIQ   AX, BP, BP;                                \
	ADDL    BP, state

#define FIRST_STATE(table, state) \
	MOVQ (table+fseTable_log)(S), AX; \
	TAKE(state)

// REFILL steps back over the whole bytes that were read, which leaves 56 to 63 bits.
#define REFILL \
	MOVL BITS, AX;           \
	ORL  $56, BITS;          \
	SHRL $3, AX;             \
	LEAQ -7(IN)(AX*1), IN;   \
	CMPQ IN, inStart-8(SP);  \
	JLT  fail;               \
	MOVQ (IN), INPUT

// The PCALIGNs keep the loop's jumps off 32-byte boundaries. Intel's Skylake family does
// not cache the decoded form of such jumps, which costs a tenth of the time.

#define RECENT(i) (sequences_recent+4*i)(S)

// func zstdLoop(s *sequences, dst, literals, stream []byte, out int) (nextOut, used int, ok bool)
TEXT ·zstdLoop(SB), NOSPLIT, $24-105
	MOVQ s+0(FP), S
	MOVQ sequences_count(S), COUNT
	MOVQ dst_base+8(FP), OUT
	MOVQ dst_len+16(FP), AX
	LEAQ -const_slackBytes(OUT)(AX*1), AX
	MOVQ AX, outLimit-16(SP)
	ADDQ out+80(FP), OUT

	// Comparisons with a limit are signed, because the limit of a nil buffer is negative.
	CMPQ OUT, AX
	JGT  fail
	MOVQ literals_base+32(FP), LITERAL
	MOVQ literals_len+40(FP), AX
	ADDQ LITERAL, AX
	MOVQ AX, literalsEnd-24(SP)

	// The highest bit that is set marks the end of the stream.
	MOVQ stream_base+56(FP), IN
	MOVQ IN, inStart-8(SP)
	ADDQ stream_len+64(FP), IN
	SUBQ $const_wordBytes, IN
	MOVQ (IN), INPUT
	BSRQ INPUT, BITS
	FIRST_STATE(sequences_literals, LITERALS_STATE)
	FIRST_STATE(sequences_distances, DISTANCE_STATE)
	FIRST_STATE(sequences_lengths, LENGTH_STATE)
	REFILL

	PCALIGN $32
sequence:
	VALUE(sequences_distances, DISTANCE_STATE, DISTANCE)
	VALUE(sequences_lengths, LENGTH_STATE, LENGTH)
	VALUE(sequences_literals, LITERALS_STATE, LITERALS)
	CMPQ BITS, $const_stateBitsMax
	JLT  fewBits

	PCALIGN $32
states:
	DECQ COUNT
	JZ   decoded
	NEXT_STATE(sequences_literals, LITERALS_STATE)
	NEXT_STATE(sequences_lengths, LENGTH_STATE)
	NEXT_STATE(sequences_distances, DISTANCE_STATE)
	REFILL

	PCALIGN $32
decoded:
	TESTL DISTANCE, DISTANCE
	JLE   repeat

pushThird:
	MOVL RECENT(1), AX
	MOVL AX, RECENT(2)

pushSecond:
	MOVL RECENT(0), AX
	MOVL AX, RECENT(1)
	MOVL DISTANCE, RECENT(0)

execute:
	COPY32(LITERAL, OUT)
	LEAQ (OUT)(LITERALS*1), TO
	LEAQ (TO)(LENGTH*1), END
	ADDQ LITERALS, LITERAL
	CMPQ END, outLimit-16(SP)
	JGT  fail
	PCALIGN $32
	CMPQ LITERAL, literalsEnd-24(SP)
	JGT  fail
	CMPL LITERALS, $32
	JA   manyLiterals

match:
	CMPQ DISTANCE, sequences_window(S)
	JGT  fail
	MOVQ TO, FROM
	SUBQ DISTANCE, FROM
	CMPQ FROM, dst_base+8(FP)
	JLT  fail
	CMPL DISTANCE, LENGTH
	JB   anyMatch
	CMPL LENGTH, $64
	JA   anyMatch
	COPY64(FROM, TO)

copied:
	TESTQ COUNT, COUNT
	JNZ   sequence

	// The stream must be used up: exactly the bytes before it are left.
	SUBQ  inStart-8(SP), IN
	LEAQ  (BITS)(IN*8), BITS
	CMPQ  BITS, $(8*const_wordBytes)
	SETEQ ok+104(FP)
	SUBQ  dst_base+8(FP), OUT
	SUBQ  literals_base+32(FP), LITERAL
	MOVQ  OUT, nextOut+88(FP)
	MOVQ  LITERAL, used+96(FP)
	VZEROUPPER
	RET

fail:
	MOVQ $0, nextOut+88(FP)
	MOVQ $0, used+96(FP)
	MOVB $0, ok+104(FP)
	VZEROUPPER
	RET

fewBits:
	// Values of more than 56 bits in all are left to the library.
	TESTQ BITS, BITS
	JS    fail
	REFILL
	JMP   states

repeat:
	// The values -2, -1 and 0 name the recent distances. Without literals they name the
	// second, the third, and the first minus one.
	CMPL LITERALS, $1
	ADCL $2, DISTANCE
	MOVL DISTANCE, AX
	CMPL AX, $3
	JEQ  firstMinusOne
	MOVL sequences_recent(S)(AX*4), DISTANCE
	CMPL AX, $1
	JB   execute
	JEQ  pushSecond
	JMP  pushThird

firstMinusOne:
	MOVL RECENT(0), DISTANCE
	DECL DISTANCE
	JNZ  pushThird
	JMP  fail

manyLiterals:
	MOVQ LITERAL, FROM
	SUBQ LITERALS, FROM
	NEGQ LITERALS
	ADDQ TO, LITERALS
	COPY_UNTIL(FROM, LITERALS, TO, literals)
	JMP  match

anyMatch:
	COPY_MATCH(FROM, TO, END, LENGTH, copied)
