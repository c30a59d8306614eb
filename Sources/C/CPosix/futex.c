#define _GNU_SOURCE
#include "CPosix.h"

#include <errno.h>
#include <linux/futex.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

// Callers take locks between a failed call and their look at errno, so it must not change.
static void futex(const void *word, int operation, uint32_t value) {
    int saved = errno;
    syscall(SYS_futex, word, operation, value, NULL, NULL, 0);
    errno = saved;
}

void weed_futex_wait(const void *word, uint32_t expected) { futex(word, FUTEX_WAIT_PRIVATE, expected); }

void weed_futex_wake(const void *word) { futex(word, FUTEX_WAKE_PRIVATE, 1); }

void weed_pause(void) {
#if defined(__x86_64__)
    __builtin_ia32_pause();
#elif defined(__aarch64__)
    __asm__ volatile("yield");
#endif
}

int weed_current_processor(void) { return sched_getcpu(); }
