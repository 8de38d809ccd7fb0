//go:build !purego

// Each kernel for rows is an instance of the macro KERNEL, whose arguments locate the rows and
// do the arithmetic. It multiplies four rows at a time, while it prefetches the next four.

#include "textflag.h"

// Arguments.
#define QUERY  R0
#define STRIDE R1 // length of a row in bytes
#define ROWS   R2
#define OUT    R3
#define COUNT  R4 // number of rows
#define IDS    R5
#define LIMIT  R6 // offset of the last valid row

// Variables. R11 to R14 point into the rows of a group, R19 to R22 to the rows of the next group.
#define FIRST  R7  // number of the first row of the group
#define NEXT   R8  // number of the first row of the next group
#define LAST   R9  // number of the first row of the last group
#define OFFSET R10 // offset of the current cache line within the rows
#define LINES  R15 // bytes of a row in whole cache lines
#define FROM   R23 // cursor in the query
#define TO     R24 // cursor in the results
#define TEMP   R25

// V0 to V15 hold four sums for each of four rows. V16 and V17 hold 32 bytes of a row, V20 and V21
// hold 32 bytes of the query.

// Instructions that Go's assembler lacks, or whose registers a macro computes. As in Arm's manual,
// the destination comes first; registers are given by their numbers.
#define ENCODE(op, d, n, m) WORD $(op | (m)<<16 | (n)<<5 | (d))
#define ZERO(d)             ENCODE(0x6f00e400, d, 0, 0) // MOVI Vd.2D, #0
#define NEG_4S(d, n)        ENCODE(0x6ea0b800, d, n, 0)
#define ADDV_4S(d, n)       ENCODE(0x4eb1b800, d, n, 0)
#define UMAXV_4S(d, n)      ENCODE(0x6eb0a800, d, n, 0)
#define SDOT_4S(d, n, m)    ENCODE(0x4e809400, d, n, m)
#define SMULL_8H(d, n, m)   ENCODE(0x0e20c000, d, n, m)
#define SMLAL_8H(d, n, m)   ENCODE(0x0e208000, d, n, m)
#define SMLAL2_8H(d, n, m)  ENCODE(0x4e208000, d, n, m)
#define SADALP_4S(d, n)     ENCODE(0x4e606800, d, n, 0)
#define FMLA_4S(d, n, m)    ENCODE(0x4e20cc00, d, n, m)
#define FMUL_4S(d, n, m)    ENCODE(0x6e20dc00, d, n, m)
#define FABS_4S(d, n)       ENCODE(0x4ea0f800, d, n, 0)
#define FCVTZS_4S(d, n)     ENCODE(0x4ea1b800, d, n, 0)
#define FADD_4S(d, n, m)    ENCODE(0x4e20d400, d, n, m)
#define FADDP_4S(d, n, m)   ENCODE(0x6e20d400, d, n, m)
#define FCVTL_2D(d, n)      ENCODE(0x0e617800, d, n, 0)
#define FCVTL2_2D(d, n)     ENCODE(0x4e617800, d, n, 0)
#define FMLA_2D(d, n, m)    ENCODE(0x4e60cc00, d, n, m)
#define FADD_2D(d, n, m)    ENCODE(0x4e60d400, d, n, m)
#define FSUB_2D(d, n, m)    ENCODE(0x4ee0d400, d, n, m)
#define FMUL_2D(d, n, m)    ENCODE(0x6e60dc00, d, n, m)
#define FADDP_2D(d, n, m)   ENCODE(0x6e60d400, d, n, m)
#define PREFETCH(n)         ENCODE(0xf8a06800, 0, n, 10) // PRFM PLDL1KEEP, [Xn, OFFSET]

// KERNEL computes all results. Its parameters are macros, in which s is the number of the first
// of a row's sums:
//
//	ROW(i, r)  sets r to the address of row i
//	BEGIN(s)   initializes the sums
//	LOAD()     loads the next 32 bytes of the query
//	STEP(s)    adds their products with V16 and V17 to the sums
//	END(s)     reduces the sums, and appends the result at TO
//
// A result has 1<<size bytes. If the number of rows is not a multiple of four, the last group
// overlaps the previous one. Fewer than four rows are processed one by one.
#define KERNEL(ROW, BEGIN, LOAD, STEP, END, size) \
	MOVD  ZR, NEXT                       \
	SUBS  $4, COUNT, LAST                \
	BLT   few                            \
	AND   $~63, STRIDE, LINES            \
	LOCATE(ROW)                          \
group:                                       \
	MOVD  NEXT, FIRST                    \
	MOVD  R19, R11                       \
	MOVD  R20, R12                       \
	MOVD  R21, R13                       \
	MOVD  R22, R14                       \
	ADD   $4, NEXT                       \
	CMP   LAST, NEXT                     \
	CSEL  GT, LAST, NEXT, NEXT           \
	LOCATE(ROW)                          \
	EACH(BEGIN)                          \
	MOVD  QUERY, FROM                    \
	MOVD  ZR, OFFSET                     \
	CBZ   LINES, half                    \
line:                                        \
	PREFETCH_GROUP                       \
	STEP_GROUP(LOAD, STEP)               \
	STEP_GROUP(LOAD, STEP)               \
	ADD   $64, OFFSET                    \
	CMP   LINES, OFFSET                  \
	BLT   line                           \
half:                                        \
	TBZ   $5, STRIDE, store              \
	PREFETCH_GROUP                       \
	STEP_GROUP(LOAD, STEP)               \
store:                                       \
	ADD   FIRST<<size, OUT, TO           \
	EACH(END)                            \
	CMP   LAST, FIRST                    \
	BLT   group                          \
	B     done                           \
few:                                         \
	CBZ   COUNT, done                    \
	MOVD  OUT, TO                        \
row:                                         \
	ROW(NEXT, R11)                       \
	BEGIN(0)                             \
	EACH_STEP(step, stepped, LOAD(); STEP_ROW(STEP, R11, 0)) \
	END(0)                               \
	ADD   $1, NEXT                       \
	CMP   COUNT, NEXT                    \
	BLT   row                            \
done:

// LOCATE finds the rows of the next group.
#define LOCATE(ROW) \
	ROW(NEXT, R19)                     \
	ADD $1, NEXT, TEMP; ROW(TEMP, R20) \
	ADD $2, NEXT, TEMP; ROW(TEMP, R21) \
	ADD $3, NEXT, TEMP; ROW(TEMP, R22)

#define EACH(DO)       DO(0); DO(4); DO(8); DO(12)
#define PREFETCH_GROUP PREFETCH(19); PREFETCH(20); PREFETCH(21); PREFETCH(22)

#define STEP_ROW(STEP, r, s) VLD1.P 32(r), [V16.B16, V17.B16]; STEP(s)

#define STEP_GROUP(LOAD, STEP) \
	LOAD()                 \
	STEP_ROW(STEP, R11, 0) \
	STEP_ROW(STEP, R12, 4) \
	STEP_ROW(STEP, R13, 8) \
	STEP_ROW(STEP, R14, 12)

// EACH_STEP runs body for each 32 bytes of the query, between two labels.
#define EACH_STEP(loop, end, body) \
	MOVD QUERY, FROM   \
	MOVD STRIDE, TEMP  \
	CBZ  TEMP, end     \
loop:                      \
	body               \
	SUBS $32, TEMP     \
	BGT  loop          \
end:

// These macros locate the rows.

#define BY_POINTER(i, r)  MOVD (ROWS)(i<<3), r
#define CONSECUTIVE(i, r) MADD i, ROWS, STRIDE, r

#define BY_NUMBER(i, r) \
	MOVWU (IDS)(i<<2), r \
	MUL   STRIDE, r      \
	CMP   LIMIT, r       \
	BGT   outside        \
	ADD   ROWS, r

#define LOAD_QUERY() VLD1.P 32(FROM), [V20.B16, V21.B16]

// Codes. Both factors must be signed, so 128 is subtracted from each code by flipping its highest
// bit. That lowers every result by the same amount, which is the result for a row of zeros. V30
// holds that amount, and the sums begin at its negation.

#define FLIP VEOR V31.B16, V16.B16, V16.B16; VEOR V31.B16, V17.B16, V17.B16

#define STEP_SDOT(s) FLIP; SDOT_4S(s, 16, 20); SDOT_4S(s, 17, 21)

// Four products, at most 4*63*128, fit into 16 bits.
#define STEP_SMLAL(s) \
	FLIP                  \
	SMULL_8H(18, 16, 20)  \
	SMLAL2_8H(18, 16, 20) \
	SMLAL_8H(18, 17, 21)  \
	SMLAL2_8H(18, 17, 21) \
	SADALP_4S(s, 18)

#define BEGIN_CODES(s) NEG_4S(s, 30)
#define END_CODES(s)   ADDV_4S(16, s); FMOVS.P F16, 4(TO)

#define CODES(ROW, STEP) \
	VMOVI $128, V31.B16 \
	ZERO(30)            \
	EACH_STEP(bias, biased, LOAD_QUERY(); ZERO(16); ZERO(17); STEP(30)) \
	KERNEL(ROW, BEGIN_CODES, LOAD_QUERY, STEP, END_CODES, 2)

// Dot products in float32.

#define BEGIN_FLOATS(s) ZERO(s); ZERO(s+1)
#define STEP_FLOATS(s)  FMLA_4S(s, 16, 20); FMLA_4S(s+1, 17, 21)

#define END_FLOATS(s) \
	FADD_4S(16, s, s+1)  \
	FADDP_4S(16, 16, 16) \
	FADDP_4S(16, 16, 16) \
	FMOVS.P F16, 4(TO)

#define FLOATS(ROW) \
	LSL $2, STRIDE \
	KERNEL(ROW, BEGIN_FLOATS, LOAD_QUERY, STEP_FLOATS, END_FLOATS, 2)

// Exact results. The four registers of a row hold the sums s0 to s7 of DotExact, in that order.
// V22 to V25 hold the query as float64s, V26 to V29 the row.

#define WIDEN(d, n) FCVTL_2D(d, n); FCVTL2_2D(d+1, n); FCVTL_2D(d+2, n+1); FCVTL2_2D(d+3, n+1)

#define BEGIN_EXACT(s) ZERO(s); ZERO(s+1); ZERO(s+2); ZERO(s+3)
#define LOAD_EXACT()   LOAD_QUERY(); WIDEN(22, 20)

#define STEP_PRODUCTS(s) \
	WIDEN(26, 16)        \
	FMLA_2D(s, 26, 22)   \
	FMLA_2D(s+1, 27, 23) \
	FMLA_2D(s+2, 28, 24) \
	FMLA_2D(s+3, 29, 25)

#define ADD_SQUARE(s, x, q) FSUB_2D(x, q, x); FMUL_2D(x, x, x); FADD_2D(s, s, x)

#define STEP_SQUARES(s) \
	WIDEN(26, 16)           \
	ADD_SQUARE(s, 26, 22)   \
	ADD_SQUARE(s+1, 27, 23) \
	ADD_SQUARE(s+2, 28, 24) \
	ADD_SQUARE(s+3, 29, 25)

#define END_EXACT(s) \
	FADD_2D(16, s, s+2)   \
	FADD_2D(17, s+1, s+3) \
	FADD_2D(16, 16, 17)   \
	FADDP_2D(16, 16, 16)  \
	FMOVD.P F16, 8(TO)

#define EXACT(STEP) \
	LSL $2, STRIDE \
	KERNEL(BY_POINTER, BEGIN_EXACT, LOAD_EXACT, STEP, END_EXACT, 3)

// ARGUMENTS loads the arguments of the kernels that do not find rows by their numbers.
#define ARGUMENTS \
	MOVD query_base+0(FP), QUERY \
	MOVD query_len+8(FP), STRIDE \
	MOVD rows_base+24(FP), ROWS  \
	MOVD out_base+48(FP), OUT    \
	MOVD out_len+56(FP), COUNT

// CODES_BY_NUMBER leaves 1 in TEMP, or 0 if a row begins after LIMIT.
#define CODES_BY_NUMBER(STEP) \
	MOVD query_base+0(FP), QUERY \
	MOVD query_len+8(FP), STRIDE \
	MOVD codes_base+24(FP), ROWS \
	MOVD last+48(FP), LIMIT      \
	MOVD ids_base+56(FP), IDS    \
	MOVD out_base+80(FP), OUT    \
	MOVD out_len+88(FP), COUNT   \
	CODES(BY_NUMBER, STEP)       \
	MOVD $1, TEMP                \
	B    2(PC)                   \
outside:                             \
	MOVD ZR, TEMP

TEXT ·dotCodesSDOT(SB), NOSPLIT, $0-105
	CODES_BY_NUMBER(STEP_SDOT)
	MOVB TEMP, ret+104(FP)
	RET

TEXT ·dotCodesSMLAL(SB), NOSPLIT, $0-105
	CODES_BY_NUMBER(STEP_SMLAL)
	MOVB TEMP, ret+104(FP)
	RET

TEXT ·dotCodeRowsSDOT(SB), NOSPLIT, $0-72
	ARGUMENTS
	CODES(CONSECUTIVE, STEP_SDOT)
	RET

TEXT ·dotCodeRowsSMLAL(SB), NOSPLIT, $0-72
	ARGUMENTS
	CODES(CONSECUTIVE, STEP_SMLAL)
	RET

TEXT ·dotFloatsSIMD(SB), NOSPLIT, $0-72
	ARGUMENTS
	FLOATS(BY_POINTER)
	RET

TEXT ·dotFloatRowsSIMD(SB), NOSPLIT, $0-72
	ARGUMENTS
	FLOATS(CONSECUTIVE)
	RET

TEXT ·dotExactSIMD(SB), NOSPLIT, $0-72
	ARGUMENTS
	EXACT(STEP_PRODUCTS)
	RET

TEXT ·squaredDistancesSIMD(SB), NOSPLIT, $0-72
	ARGUMENTS
	EXACT(STEP_SQUARES)
	RET

TEXT ·prefetchSIMD(SB), NOSPLIT, $0-40
	MOVD base+0(FP), ROWS
	MOVD stride+8(FP), STRIDE
	MOVD ids_base+16(FP), IDS
	MOVD ids_len+24(FP), COUNT
	CBZ  COUNT, done

row:
	MOVWU.P 4(IDS), TEMP
	CONSECUTIVE(TEMP, R11)
	MOVD    ZR, OFFSET

line:
	PREFETCH(11)
	ADD  $64, OFFSET
	CMP  STRIDE, OFFSET
	BLT  line
	SUBS $1, COUNT
	BGT  row

done:
	RET

// EACH_PRODUCTS runs body for each eight products, in V16 and V17, of COUNT values at QUERY and R11.
#define EACH_PRODUCTS(body) \
	LSL $2, COUNT, STRIDE \
	EACH_STEP(step, done, LOAD_QUERY(); STEP_ROW(MULTIPLY, R11, 16); body)

#define MULTIPLY(d) FMUL_4S(d, 16, 20); FMUL_4S(d+1, 17, 21)

#define KEEP_LARGEST \
	FABS_4S(16, 16)              \
	FABS_4S(17, 17)              \
	VUMAX V17.S4, V16.S4, V16.S4 \
	VUMAX V16.S4, V0.S4, V0.S4

TEXT ·largestProductSIMD(SB), NOSPLIT, $0-52
	MOVD values_base+0(FP), QUERY
	MOVD values_len+8(FP), COUNT
	MOVD factors_base+24(FP), R11
	ZERO(0)
	EACH_PRODUCTS(KEEP_LARGEST)
	UMAXV_4S(0, 0)
	VMOV V0.S[0], TEMP
	MOVW TEMP, ret+48(FP)
	RET

// V1 holds the scale, V2 128.5 and V3 128.
#define ROUND(x) FMUL_4S(x, x, 1); FADD_4S(x, x, 2); FCVTZS_4S(x, x)

#define APPEND_ROUNDED \
	ROUND(16)                         \
	ROUND(17)                         \
	VSUB    V3.S4, V16.S4, V16.S4     \
	VSUB    V3.S4, V17.S4, V17.S4     \
	VUZP1   V17.H8, V16.H8, V16.H8    \
	SADALP_4S(0, 16)                  \
	VUZP1   V16.B16, V16.B16, V16.B16 \
	FMOVD.P F16, 8(TO)

TEXT ·roundProductsSIMD(SB), NOSPLIT, $0-84
	MOVD  values_base+0(FP), QUERY
	MOVD  values_len+8(FP), COUNT
	MOVD  factors_base+24(FP), R11
	MOVD  out_base+56(FP), TO
	FMOVS scale+48(FP), F1
	VDUP  V1.S[0], V1.S4
	FMOVS $128.5, F2
	VDUP  V2.S[0], V2.S4
	MOVD  $128, TEMP
	VDUP  TEMP, V3.S4
	ZERO(0)
	EACH_PRODUCTS(APPEND_ROUNDED)
	ADDV_4S(0, 0)
	VMOV  V0.S[0], TEMP
	MOVW  TEMP, ret+80(FP)
	RET
