// Keeps the thread sanitizer from taking the `Mutex` of the module Locks for the value that it guards.
//
// The compiler reports the `inout` argument of `withLock` as a write to the value, and also as one to the whole mutex.
// The mutex begins with its lock word, so that second write would race with every thread that tries the lock.
#include <stddef.h>
#include <stdint.h>

int32_t __real___tsan_atomic32_compare_exchange_val(volatile int32_t *word, int32_t expected, int32_t desired, int order, int failure);
int32_t __real___tsan_atomic32_exchange(volatile int32_t *word, int32_t desired, int order);
void __real___tsan_external_write(void *address, void *caller, void *tag);

// The lock word that this thread has taken last.
static __thread volatile void *taken;

int32_t __wrap___tsan_atomic32_compare_exchange_val(volatile int32_t *word, int32_t expected, int32_t desired, int order, int failure) {
    int32_t old = __real___tsan_atomic32_compare_exchange_val(word, expected, desired, order, failure);
    if (old == 0 && expected == 0 && order == __ATOMIC_ACQUIRE) taken = word;
    return old;
}

int32_t __wrap___tsan_atomic32_exchange(volatile int32_t *word, int32_t desired, int order) {
    int32_t old = __real___tsan_atomic32_exchange(word, desired, order);
    if (old == 0 && order == __ATOMIC_ACQUIRE) taken = word;
    if (desired == 0 && word == taken) taken = NULL;
    return old;
}

void __wrap___tsan_external_write(void *address, void *caller, void *tag) {
    if (address != taken) __real___tsan_external_write(address, caller ? caller : __builtin_return_address(0), tag);
}
