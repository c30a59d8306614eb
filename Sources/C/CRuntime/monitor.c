// While work is queued, libdispatch opens /proc/<thread>/stat once a second for each worker, and traps if
// `open` returns -1. That happens when descriptors run out, and when /proc is missing or belongs to another
// pid namespace. Any other invalid descriptor only makes its `read` fail, which it takes for a blocked worker.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <string.h>

// The sanitizers replace `open` themselves.
#if !__has_feature(thread_sanitizer) && !__has_feature(address_sanitizer)

typedef int (*open_function)(const char *, int, ...);

static int is_worker_status(const char *path, int flags) {
    // Our own code always sets O_CLOEXEC, so it never matches.
    if (flags != (O_RDONLY | O_NONBLOCK) || !path || strncmp(path, "/proc/", 6) != 0) return 0;
    size_t digits = strspn(path + 6, "0123456789");
    return digits > 0 && strcmp(path + 6 + digits, "/stat") == 0;
}

int weed_open(const char *path, int flags, ...) __asm__("open");

int weed_open(const char *path, int flags, ...) {
    static _Atomic(open_function) next;
    open_function real = atomic_load_explicit(&next, memory_order_relaxed);
    if (!real) next = real = (open_function)dlsym(RTLD_NEXT, "open");
    int mode = 0;
    if ((flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE) {
        va_list rest;
        va_start(rest, flags);
        mode = va_arg(rest, int);
        va_end(rest);
    }
    int descriptor = real(path, flags, mode);
    return descriptor == -1 && is_worker_status(path, flags) ? -2 : descriptor;
}

#endif
