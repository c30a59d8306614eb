// Makes each directory named disk<N> behave like a disk of its own, which does one thing at a time.
//
// A sync or the opening of a data file takes SEEK microseconds, and a write takes a microsecond for BYTES_PER_MICROSECOND bytes.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { SEEK = 20000, BYTES_PER_MICROSECOND = 2, DISKS = 256 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static long idle_at[DISKS];

static void occupy(int file, long microseconds) {
    char link[40], path[4096] = "";
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    const char *name = readlink(link, path, sizeof path - 1) > 0 ? strstr(path, "/disk") : NULL;
    if (!name) return;
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    long now = time.tv_sec * 1000000 + time.tv_nsec / 1000, *idle = &idle_at[atoi(name + 5) % DISKS];
    pthread_mutex_lock(&lock);
    long done = *idle = (*idle > now ? *idle : now) + microseconds;
    pthread_mutex_unlock(&lock);
    usleep(done - now);
}

// The real sync is left out, because all directories share one real disk.
int fdatasync(int file) { return occupy(file, SEEK), 0; }
int fsync(int file) { return fdatasync(file); }

ssize_t pwrite(int file, const void *bytes, size_t count, off_t offset) {
    occupy(file, count / BYTES_PER_MICROSECOND);
    return ((typeof(&pwrite))dlsym(RTLD_NEXT, "pwrite"))(file, bytes, count, offset);
}

ssize_t pwritev(int file, const struct iovec *parts, int count, off_t offset) {
    size_t length = 0;
    for (int index = 0; index < count; index++) length += parts[index].iov_len;
    occupy(file, length / BYTES_PER_MICROSECOND);
    return ((typeof(&pwritev))dlsym(RTLD_NEXT, "pwritev"))(file, parts, count, offset);
}

int open(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int file = ((int (*)(const char *, int, ...))dlsym(RTLD_NEXT, "open"))(path, flags, va_arg(rest, int));
    va_end(rest);
    if (file >= 0 && strstr(path, ".dat")) occupy(file, SEEK);
    return file;
}
