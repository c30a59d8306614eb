#define _GNU_SOURCE
#include "CPosix.h"
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>

// A file is mapped in windows that reach beyond its end, so that it can grow without a new mapping.
// The windows cover the largest data file, of 8 TiB.
enum { WINDOW_BITS = 30, WINDOWS = 1 << 13, BLOCK_BITS = 12, PERIOD_SECONDS = 32, PERIODS = 255 };
#define WINDOW_BYTES ((uint64_t)1 << WINDOW_BITS)

struct window {
    char *bytes;
    // The period in which each block was last read, or 0. A fault on a page that is not cached would block the
    // caller and read far ahead, and asking the kernel first costs as much as a read.
    _Atomic uint8_t read_in[WINDOW_BYTES >> BLOCK_BITS];
};

struct weed_mapping {
    int fd;
    struct window *_Atomic windows[WINDOWS];
};

// Counts from 1 to PERIODS, and then again.
static uint8_t current_period(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (uint64_t)now.tv_sec / PERIOD_SECONDS % PERIODS + 1;
}

// The window's slot, or null unless one window holds the whole range.
static struct window *_Atomic *slot_of(struct weed_mapping *mapping, uint64_t offset, size_t length) {
    uint64_t number = offset >> WINDOW_BITS;
    if (length == 0 || number >= WINDOWS || offset % WINDOW_BYTES + length > WINDOW_BYTES) return 0;
    return &mapping->windows[number];
}

static void mark(struct window *window, uint64_t offset, size_t length, uint8_t period) {
    uint64_t start = offset % WINDOW_BYTES;
    for (uint64_t block = start >> BLOCK_BITS; block <= (start + length - 1) >> BLOCK_BITS; block++) {
        atomic_store_explicit(&window->read_in[block], period, memory_order_relaxed);
    }
}

// The window of a range that was read in this period or the last; the range then counts as read now.
static struct window *renew(struct weed_mapping *mapping, uint64_t offset, size_t length) {
    struct window *_Atomic *slot = slot_of(mapping, offset, length);
    struct window *window = slot ? atomic_load_explicit(slot, memory_order_acquire) : 0;
    if (!window) return 0;
    uint8_t now = current_period(), last = now == 1 ? PERIODS : now - 1;
    uint64_t start = offset % WINDOW_BYTES;
    for (uint64_t block = start >> BLOCK_BITS; block <= (start + length - 1) >> BLOCK_BITS; block++) {
        uint8_t period = atomic_load_explicit(&window->read_in[block], memory_order_relaxed);
        if (period == now) continue;
        if (period != last) return 0;
        atomic_store_explicit(&window->read_in[block], now, memory_order_relaxed);
    }
    return window;
}

static void destroy_window(struct window *window) {
    if (window && window->bytes != MAP_FAILED) munmap(window->bytes, WINDOW_BYTES);
    free(window);
}

struct weed_mapping *weed_mapping_create(int fd) {
    struct weed_mapping *mapping = weed_guard_mapped_reads() == 0 ? calloc(1, sizeof *mapping) : 0;
    if (mapping) mapping->fd = fd;
    return mapping;
}

void weed_mapping_destroy(struct weed_mapping *mapping) {
    for (int number = 0; number < WINDOWS; number++) destroy_window(mapping->windows[number]);
    free(mapping);
}

void weed_mapping_detach(struct weed_mapping *mapping) {
    for (int number = 0; number < WINDOWS; number++) {
        struct window *window = mapping->windows[number];
        if (!window || window->bytes == MAP_FAILED) continue;
        // The addresses stay valid, because another thread may be copying.
        (void)mmap(window->bytes, WINDOW_BYTES, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0);
    }
}

void weed_mapping_note(struct weed_mapping *mapping, uint64_t offset, size_t length) {
    struct window *_Atomic *slot = slot_of(mapping, offset, length);
    if (!slot) return;
    struct window *window = atomic_load_explicit(slot, memory_order_acquire);
    if (!window) {
        struct window *made = calloc(1, sizeof *made);
        if (!made) return;
        // A window that cannot be mapped is kept too, so that not every read tries again.
        made->bytes = mmap(0, WINDOW_BYTES, PROT_READ, MAP_SHARED, mapping->fd, (off_t)(offset - offset % WINDOW_BYTES));
        if (atomic_compare_exchange_strong(slot, &window, made)) window = made;
        else destroy_window(made);
    }
    if (window->bytes != MAP_FAILED) mark(window, offset, length, current_period());
}

int weed_mapping_has(struct weed_mapping *mapping, uint64_t offset, size_t length) {
    return renew(mapping, offset, length) != 0;
}

// A fault ends the process if its thread blocks the signal. Each thread is asked once, since that is a system call.
static int can_catch_fault(void) {
    static __thread enum { UNKNOWN, YES, NO } answer;
    if (answer == UNKNOWN) {
        sigset_t blocked;
        answer = pthread_sigmask(SIG_BLOCK, 0, &blocked) == 0 && !sigismember(&blocked, SIGBUS) ? YES : NO;
    }
    return answer == YES;
}

struct copy {
    void *target;
    const void *source;
    size_t length;
};

static int run_copy(void *context) {
    struct copy *copy = context;
    memcpy(copy->target, copy->source, copy->length);
    return 0;
}

int weed_mapping_copy(struct weed_mapping *mapping, void *target, uint64_t offset, size_t length) {
    struct window *window = renew(mapping, offset, length);
    if (!window || !can_catch_fault()) return 0;
    if (weed_read_mapped(run_copy, &(struct copy){target, window->bytes + offset % WINDOW_BYTES, length}) == 0) return 1;
    mark(window, offset, length, 0);
    return 0;
}
