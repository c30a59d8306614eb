// Compares weed_crc32c with a bitwise CRC-32C, and prints whether it has used the processor's instructions.
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>

// qemu has no 64-bit processor without the instructions, so the test hides them from the code itself.
static unsigned long hidden;
#define getauxval(type) (getauxval(type) & ~hidden)
#include "crc32c.c"

static uint32_t reference(uint32_t crc, const unsigned char *bytes, size_t length) {
    crc = ~crc;
    while (length--) {
        crc ^= *bytes++;
        for (int bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >> 1) ^ 0x82f63b78u : crc >> 1;
    }
    return ~crc;
}

int main(int count, char **arguments) {
    static unsigned char bytes[40000];
    srand((unsigned)atoi(arguments[1]));
    if (count > 2) hidden = HWCAP_CRC32;
    for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (unsigned char)rand();
    if (weed_crc32c(0, "123456789", 9) != 0xe3069283u) return puts("the check value is wrong"), 1;
    for (size_t round = 0; round < 400; round++) {
        size_t start = rand() % 16;
        // The first rounds cover the shortest inputs, and the lengths at which each kind of stretch begins.
        size_t length = round < 64    ? round
                        : round < 96  ? 3 * SHORT_STRETCH - 80 + round
                        : round < 128 ? 3 * LONG_STRETCH - 112 + round
                                      : rand() % (sizeof bytes - 16);
        uint32_t crc = (uint32_t)rand();
        if (weed_crc32c(crc, bytes + start, length) == reference(crc, bytes + start, length)) continue;
        return printf("wrong for %zu bytes from %zu\n", length, start), 1;
    }
    puts(has_hardware() ? "instructions" : "tables");
}
