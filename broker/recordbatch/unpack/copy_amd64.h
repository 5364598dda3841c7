// The copies that all loops share. They use Y0 and Y1, and may read and write up to
// slackBytes past the bytes that count.

// COPY32 and COPY64 load before they store. So they also copy a match correctly,
// unless it is longer than its distance.
#define COPY32(from, to) \
	VMOVDQU (from), Y0; \
	VMOVDQU Y0, (to)

#define COPY64(from, to) \
	VMOVDQU (from), Y0;   \
	VMOVDQU 32(from), Y1; \
	VMOVDQU Y0, (to);     \
	VMOVDQU Y1, 32(to)

// COPY_UNTIL copies until to has reached end. It advances from and to. The source
// lies in another buffer, or at least 32 bytes back.
#define COPY_UNTIL(from, to, end, label) \
label:                \
	COPY32(from, to); \
	ADDQ $32, from;   \
	ADDQ $32, to;     \
	CMPQ to, end;     \
	JB   label

// COPY_MATCH copies a match of any length and any positive distance, and jumps to done.
// A near match repeats a pattern, so each copy of it doubles the distance.
#define COPY_MATCH(from, to, end, scratch, done) \
near:                                  \
	MOVQ to, scratch;                  \
	SUBQ from, scratch;                \
	CMPQ scratch, $32;                 \
	JAE  far;                          \
	COPY32(from, to);                  \
	ADDQ scratch, to;                  \
	CMPQ to, end;                      \
	JB   near;                         \
	JMP  done;                         \
	COPY_UNTIL(from, to, end, far);    \
	JMP  done
