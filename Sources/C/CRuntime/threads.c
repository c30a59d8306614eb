// libdispatch ends idle workers, and creates new ones on whichever thread submits work. If that fails, it
// blocks the submitting thread, often an event loop, until it succeeds. Here such a worker is queued instead,
// and runs on a spare thread. Only detached threads qualify, and only the runtime creates those.
#define _GNU_SOURCE
#include "CRuntime.h"
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#if __has_feature(thread_sanitizer) || __has_feature(address_sanitizer)

// The sanitizers replace `pthread_create` themselves.
void weed_keep_spare_threads(int count, void (*shortage)(_Bool is_covered)) {}

#else

typedef int (*create_function)(pthread_t *, const pthread_attr_t *, void *(*)(void *), void *);

/// A worker that got no thread of its own; `pool` is its argument, the queue that it serves.
struct worker {
    void *(*start)(void *);
    void *pool;
    _Bool is_running;
    struct worker *next;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t queued = PTHREAD_COND_INITIALIZER;
static struct worker *workers;
static int idle_spares;
static _Atomic(_Bool) has_spares;
static _Atomic(void (*)(_Bool)) report;

static int create(pthread_t *thread, const pthread_attr_t *attributes, void *(*start)(void *), void *argument) {
    static _Atomic(create_function) next;
    create_function real = atomic_load_explicit(&next, memory_order_relaxed);
    if (!real) next = real = (create_function)dlsym(RTLD_NEXT, "pthread_create");
    return real(thread, attributes, start, argument);
}

static _Bool detach(void *(*start)(void *), void *argument) {
    pthread_t thread;
    return create(&thread, 0, start, argument) == 0 && pthread_detach(thread) == 0;
}

static void forget(struct worker *worker) {
    struct worker **link = &workers;
    while (*link != worker) link = &(*link)->next;
    *link = worker->next;
    free(worker);
}

// A pool gets one spare at most, because a busy pool would otherwise take all of them.
static struct worker *next_for_spare(void) {
    for (struct worker *worker = workers; worker; worker = worker->next) {
        struct worker *other = workers;
        while (other && !(other->is_running && other->pool == worker->pool)) other = other->next;
        if (!other) return worker;
    }
    return 0;
}

// Gives the waiting workers threads of their own, and returns whether some must still wait.
static _Bool retry(void) {
    for (struct worker *worker = workers, *next; worker; worker = next) {
        next = worker->next;
        if (worker->is_running) continue;
        if (!detach(worker->start, worker->pool)) return 1;
        forget(worker);
    }
    return 0;
}

static void *serve(void *unused) {
    pthread_setname_np(pthread_self(), "spare");
    pthread_mutex_lock(&lock);
    for (;;) {
        // The last idle spare stays free to retry.
        struct worker *worker = idle_spares > 1 ? next_for_spare() : 0;
        if (worker) {
            worker->is_running = 1;
            idle_spares--;
            pthread_mutex_unlock(&lock);
            worker->start(worker->pool);
            pthread_mutex_lock(&lock);
            idle_spares++;
            forget(worker);
        } else if (retry()) {
            pthread_mutex_unlock(&lock);
            usleep(20000);
            pthread_mutex_lock(&lock);
        } else {
            pthread_cond_wait(&queued, &lock);
        }
    }
}

void weed_keep_spare_threads(int count, void (*shortage)(_Bool is_covered)) {
    report = shortage;
    // The spares inherit this mask, so that none receives a signal that another thread waits for.
    sigset_t all, before;
    sigfillset(&all);
    int faults[] = {SIGBUS, SIGSEGV, SIGILL, SIGFPE, SIGTRAP, SIGABRT};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) sigdelset(&all, faults[i]);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    pthread_mutex_lock(&lock);
    while (count-- > 0 && detach(serve, 0)) idle_spares++;
    has_spares = idle_spares > 1;
    pthread_mutex_unlock(&lock);
    pthread_sigmask(SIG_SETMASK, &before, 0);
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attributes, void *(*start)(void *), void *argument) {
    int result = create(thread, attributes, start, argument);
    int state = PTHREAD_CREATE_JOINABLE;
    if (result == EAGAIN && attributes) pthread_attr_getdetachstate(attributes, &state);
    void (*shortage)(_Bool) = report;
    if (state != PTHREAD_CREATE_DETACHED || !shortage) return result;
    struct worker *worker = has_spares ? malloc(sizeof *worker) : 0;
    if (worker) {
        pthread_mutex_lock(&lock);
        *worker = (struct worker){start, argument, 0, workers};
        workers = worker;
        pthread_cond_broadcast(&queued);
        pthread_mutex_unlock(&lock);
    }
    shortage(worker != 0);
    return worker ? 0 : result;
}

#endif
