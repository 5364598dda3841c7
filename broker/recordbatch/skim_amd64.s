#include "go_asm.h"
#include "textflag.h"

// START and END are at most LIMIT, which lies skimBytes before the end of p. So the
// loop may read a record's first numbers, or two numbers anywhere in it, before it
// compares AT with END.
#define S         DI
#define START     SI
#define LIMIT     R8
#define END       R9
#define AT        DX
#define INDEX     R10 // doubled, as in a record
#define COUNT     R15 // doubled too
#define SIZE      R11
#define DELTA     R12
#define DELTA_MAX R13
#define LARGEST   R14
#define HEADERS   CX

// NUMBER reads a varint without decoding its zigzag: the low bit is the sign, and a
// length is the other bits. Null is 1, so it has the length 0.
#define NUMBER(into, done) \
	MOVBLZX (AT), into;                \
	INCQ    AT;                        \
	TESTB   into, into;                \
	JNS     done;                      \
	MOVBLZX (AT), BX;                  \
	INCQ    AT;                        \
	SHLL    $7, BX;                    \
	LEAL    -0x80(into)(BX*1), into;   \
	CMPL    BX, $0x4000;               \
	JB      done;                      \
	MOVBLZX (AT), BX;                  \
	INCQ    AT;                        \
	SHLL    $14, BX;                   \
	LEAL    -0x4000(into)(BX*1), into; \
	CMPL    BX, $0x200000;             \
	JAE     stop;                      \
done:

// SKIP passes a field whose length is in AX. It may be null.
#define SKIP(done) \
	SHRL  $1, AX;  \
	JCC   done;    \
	JNZ   stop;    \
done:              \
	ADDQ  AX, AT;  \
	CMPQ  AT, END; \
	JA    stop

// func skimLoop(s *skimming, p []byte)
TEXT ·skimLoop(SB), NOSPLIT, $0-32
	MOVQ s+0(FP), S
	MOVQ p_base+8(FP), START
	MOVQ p_len+16(FP), LIMIT
	LEAQ -const_skimBytes(START)(LIMIT*1), LIMIT
	ADDQ skimming_pos(S), START
	MOVQ skimming_index(S), INDEX
	MOVQ skimming_count(S), COUNT
	ADDQ INDEX, INDEX
	ADDQ COUNT, COUNT
	MOVQ skimming_deltaLow(S), DELTA_MAX
	XORL LARGEST, LARGEST

	// The comparison is signed, because the limit of a nil buffer is negative.
	CMPQ START, LIMIT
	JGT  stop
	JMP  more

	PCALIGN $32
record:
	MOVQ START, AT
	NUMBER(SIZE, size)
	SHRL $1, SIZE
	JCS  stop
	LEAQ (AT)(SIZE*1), END
	CMPQ END, LIMIT
	JA   stop
	INCQ AT                // the attributes

	NUMBER(DELTA, timestamp)
	SHRL $1, DELTA
	SBBQ AX, AX
	XORQ AX, DELTA
	CMPQ DELTA, skimming_deltaLow(S)
	JLT  stop
	CMPQ DELTA, skimming_deltaHigh(S)
	JGT  stop

	NUMBER(AX, offset)
	CMPQ AX, INDEX
	JNE  stop

	NUMBER(AX, keyLength)
	TESTL AX, skimming_keysRequired(S)
	JNZ   stop
	SKIP(key)
	NUMBER(AX, valueLength)
	SKIP(value)

	NUMBER(HEADERS, headerCount)
	SHRL $1, HEADERS
	JCS  stop
	JNZ  header

whole:
	CMPQ    AT, END
	JNE     stop
	CMPQ    DELTA, DELTA_MAX
	CMOVQGT DELTA, DELTA_MAX
	CMPQ    SIZE, LARGEST
	CMOVQGT SIZE, LARGEST
	MOVQ    END, START
	ADDQ    $2, INDEX

more:
	CMPQ INDEX, COUNT
	JLT  record

stop:
	SUBQ p_base+8(FP), START
	SHRQ $1, INDEX
	MOVQ START, skimming_pos(S)
	MOVQ INDEX, skimming_index(S)
	MOVQ DELTA_MAX, skimming_deltaMax(S)
	MOVQ LARGEST, skimming_largestBytes(S)
	RET

header:
	NUMBER(AX, headerKeyLength)
	TESTL $1, AX
	JNZ   stop
	SKIP(headerKey)
	NUMBER(AX, headerValueLength)
	SKIP(headerValue)
	DECL  HEADERS
	JNZ   header
	JMP   whole
