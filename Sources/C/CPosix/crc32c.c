#include "CPosix.h"

#include <pthread.h>
#include <string.h>

// Table-driven, eight bytes a step (the "slicing by 8" of Kounavis and Berry, 2005), for machines without
// the instruction. The tables are made on first use.
static uint32_t table[8][256];
static pthread_once_t table_once = PTHREAD_ONCE_INIT;

static void make_table(void) {
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t c = i;
        for (int k = 0; k < 8; k++) c = (c & 1) ? (c >> 1) ^ 0x82f63b78u : c >> 1;
        table[0][i] = c;
    }
    for (uint32_t i = 0; i < 256; i++) {
        for (int t = 1; t < 8; t++) table[t][i] = (table[t - 1][i] >> 8) ^ table[0][table[t - 1][i] & 255];
    }
}

static uint32_t software(uint32_t crc, const unsigned char *p, size_t n) {
    pthread_once(&table_once, make_table);
    while (n >= 8) {
        uint32_t low, high;
        memcpy(&low, p, 4);
        memcpy(&high, p + 4, 4);
        low ^= crc;
        crc = table[7][low & 255] ^ table[6][(low >> 8) & 255] ^ table[5][(low >> 16) & 255] ^ table[4][low >> 24] ^
              table[3][high & 255] ^ table[2][(high >> 8) & 255] ^ table[1][(high >> 16) & 255] ^ table[0][high >> 24];
        p += 8;
        n -= 8;
    }
    while (n--) crc = (crc >> 8) ^ table[0][(crc ^ *p++) & 255];
    return crc;
}

// One step of the instruction takes three cycles and a new one can begin every cycle: three stretches at once
// cost as much as one. Their results are joined by advancing a checksum over a stretch of zeros, which is linear
// in its bits and therefore four look-ups.
// The short stretches are for what the long ones leave, and for small files.
enum { LONG_STRETCH = 4096, SHORT_STRETCH = 256 };
typedef uint32_t advance_table[4][256];
static advance_table long_advance, short_advance;
static pthread_once_t advance_once = PTHREAD_ONCE_INIT;

static void make_advance_table(advance_table result, size_t stretch) {
    uint32_t bits[32];
    for (int i = 0; i < 32; i++) {
        uint32_t c = 1u << i;
        for (size_t k = 0; k < stretch; k++) c = (c >> 8) ^ table[0][c & 255];
        bits[i] = c;
    }
    for (int byte = 0; byte < 4; byte++) {
        for (int value = 0; value < 256; value++) {
            uint32_t c = 0;
            for (int bit = 0; bit < 8; bit++) {
                if (value & (1 << bit)) c ^= bits[byte * 8 + bit];
            }
            result[byte][value] = c;
        }
    }
}

static void make_advance_tables(void) {
    pthread_once(&table_once, make_table);
    make_advance_table(long_advance, LONG_STRETCH);
    make_advance_table(short_advance, SHORT_STRETCH);
}

static inline uint32_t advance(advance_table by, uint32_t c) {
    return by[0][c & 255] ^ by[1][(c >> 8) & 255] ^ by[2][(c >> 16) & 255] ^ by[3][c >> 24];
}

#if defined(__x86_64__)
#include <nmmintrin.h>
#define HARDWARE __attribute__((target("sse4.2")))
#define STEP8(c, word) ((uint32_t)_mm_crc32_u64(c, word))
#define STEP4(c, word) _mm_crc32_u32(c, word)
#define STEP1(c, byte) _mm_crc32_u8(c, byte)
static int has_hardware(void) { return __builtin_cpu_supports("sse4.2"); }
#elif defined(__aarch64__)
// The instructions are optional in ARMv8.0, so compilers do not assume them, and the kernel tells whether they exist.
#include <arm_acle.h>
#include <sys/auxv.h>
#if defined(__clang__)
#define HARDWARE __attribute__((target("crc")))
#else
#define HARDWARE __attribute__((target("+crc")))
#endif
#define STEP8(c, word) __crc32cd(c, word)
#define STEP4(c, word) __crc32cw(c, word)
#define STEP1(c, byte) __crc32cb(c, byte)
static int has_hardware(void) { return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0; }
#else
#define HARDWARE
#define STEP8(c, word) 0
#define STEP4(c, word) 0
#define STEP1(c, byte) 0
static int has_hardware(void) { return 0; }
#endif

HARDWARE static inline uint32_t three_stretches(uint32_t c, const unsigned char *p, size_t stretch, advance_table by) {
    uint32_t second = 0, third = 0;
    for (size_t i = 0; i < stretch; i += 8) {
        uint64_t words[3];
        memcpy(&words[0], p + i, 8);
        memcpy(&words[1], p + stretch + i, 8);
        memcpy(&words[2], p + 2 * stretch + i, 8);
        c = STEP8(c, words[0]);
        second = STEP8(second, words[1]);
        third = STEP8(third, words[2]);
    }
    return advance(by, advance(by, c) ^ second) ^ third;
}

HARDWARE static uint32_t hardware(uint32_t c, const unsigned char *p, size_t n) {
    if (n >= 3 * SHORT_STRETCH) pthread_once(&advance_once, make_advance_tables);
    for (; n >= 3 * LONG_STRETCH; p += 3 * LONG_STRETCH, n -= 3 * LONG_STRETCH) {
        c = three_stretches(c, p, LONG_STRETCH, long_advance);
    }
    for (; n >= 3 * SHORT_STRETCH; p += 3 * SHORT_STRETCH, n -= 3 * SHORT_STRETCH) {
        c = three_stretches(c, p, SHORT_STRETCH, short_advance);
    }
    while (n >= 8) {
        uint64_t word;
        memcpy(&word, p, 8);
        c = STEP8(c, word);
        p += 8;
        n -= 8;
    }
    if (n >= 4) {
        uint32_t word;
        memcpy(&word, p, 4);
        c = STEP4(c, word);
        p += 4;
        n -= 4;
    }
    while (n--) c = STEP1(c, *p++);
    return c;
}

#if defined(__x86_64__)
#include <immintrin.h>
#define WIDE __attribute__((target("avx512f,vpclmulqdq")))

// Moves each 16 bytes of `sum` forward by a distance that keeps the checksum, and adds them to the bytes there.
// For a distance of d bits, the factors are x^(d + 31) and x^(d - 33) modulo the polynomial.
WIDE static inline __m512i fold(__m512i sum, __m512i factors, __m512i next) {
    return _mm512_ternarylogic_epi64(_mm512_clmulepi64_epi128(sum, factors, 0x00),
                                     _mm512_clmulepi64_epi128(sum, factors, 0x11), next, 0x96);
}

// Folds at least 256 bytes into 64 with the same checksum, which the ordinary function then computes.
WIDE static uint32_t folded(uint32_t crc, const unsigned char *p, size_t n) {
    const __m512i by_256 = _mm512_broadcast_i32x4(_mm_set_epi64x(0xb9e02b86, 0xdcb17aa4));
    const __m512i by_64 = _mm512_broadcast_i32x4(_mm_set_epi64x(0x9e4addf8, 0x740eef02));
    // Continuing a checksum is the same as adding it to the first four bytes.
    __m512i a = _mm512_xor_si512(_mm512_loadu_si512(p), _mm512_maskz_set1_epi32(1, (int)crc));
    __m512i b = _mm512_loadu_si512(p + 64), c = _mm512_loadu_si512(p + 128), d = _mm512_loadu_si512(p + 192);
    for (p += 256, n -= 256; n >= 256; p += 256, n -= 256) {
        a = fold(a, by_256, _mm512_loadu_si512(p));
        b = fold(b, by_256, _mm512_loadu_si512(p + 64));
        c = fold(c, by_256, _mm512_loadu_si512(p + 128));
        d = fold(d, by_256, _mm512_loadu_si512(p + 192));
    }
    a = fold(fold(fold(a, by_64, b), by_64, c), by_64, d);
    for (; n >= 64; p += 64, n -= 64) a = fold(a, by_64, _mm512_loadu_si512(p));
    unsigned char sum[64];
    _mm512_storeu_si512(sum, a);
    _mm256_zeroupper();
    return hardware(hardware(0, sum, sizeof sum), p, n);
}
#endif

uint32_t weed_crc32c(uint32_t crc, const void *bytes, size_t length) {
    const unsigned char *p = bytes;
    crc = ~crc;
#if defined(__x86_64__)
    // Wide vectors are several times as fast for long inputs. Short ones do not repay the use of their registers.
    if (length >= 2048 && __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("vpclmulqdq")) {
        return ~folded(crc, p, length);
    }
#endif
    crc = has_hardware() ? hardware(crc, p, length) : software(crc, p, length);
    return ~crc;
}
