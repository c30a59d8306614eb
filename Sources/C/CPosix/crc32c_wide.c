#include "CPosix.h"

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
WIDE static uint32_t folded(const unsigned char *p, size_t n) {
    const __m512i by_256 = _mm512_broadcast_i32x4(_mm_set_epi64x(0xb9e02b86, 0xdcb17aa4));
    const __m512i by_64 = _mm512_broadcast_i32x4(_mm_set_epi64x(0x9e4addf8, 0x740eef02));
    // The checksum begins with all bits set, which is the same as inverting the first four bytes.
    __m512i a = _mm512_xor_si512(_mm512_loadu_si512(p), _mm512_maskz_set1_epi32(1, -1));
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
    return weed_crc32c(weed_crc32c(~0u, sum, sizeof sum), p, n);
}
#endif

uint32_t weed_crc32c_wide(const void *bytes, size_t length) {
#if defined(__x86_64__)
    if (length >= 256 && __builtin_cpu_supports("avx512f") && __builtin_cpu_supports("vpclmulqdq")) {
        return folded(bytes, length);
    }
#endif
    return weed_crc32c(0, bytes, length);
}
