// Tells the thread sanitizer about the contended paths of Swift's Mutex.
//
// Those paths are compiled into the standard library, which is not instrumented, and hand the lock over through a
// futex. Without these wrappers the sanitizer reports a race for all data behind a Mutex that was ever contended.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <sanitizer/tsan_interface.h>
#include <stdint.h>

#define LOCK "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define UNLOCK "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define METHOD __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

static METHOD void (*real_lock)(uint32_t thread, SELF void *mutex);
static METHOD void (*real_unlock)(SELF void *mutex);

__attribute__((constructor)) static void find_real_functions(void) {
    real_lock = dlsym(RTLD_NEXT, LOCK);
    real_unlock = dlsym(RTLD_NEXT, UNLOCK);
}

METHOD void annotated_lock(uint32_t thread, SELF void *mutex) __asm__(LOCK);
METHOD void annotated_lock(uint32_t thread, SELF void *mutex) {
    real_lock(thread, mutex);
    __tsan_acquire(mutex);
}

METHOD void annotated_unlock(SELF void *mutex) __asm__(UNLOCK);
METHOD void annotated_unlock(SELF void *mutex) {
    __tsan_release(mutex);
    real_unlock(mutex);
}
