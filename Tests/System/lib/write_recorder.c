// Preloaded into a server under test: appends to the file named by WEED_RECORD what is done to files
// whose path ends in WEED_RECORD_SUFFIX. Each record: a letter (W write, D write of a descriptor
// opened with O_DSYNC, S sync, T truncation), offset and length in 8 bytes each, little-endian; then
// what was written. Recorded under one lock, after the call has succeeded.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static int is_recorded(int fd) {
    const char *suffix = getenv("WEED_RECORD_SUFFIX");
    char link[64], path[PATH_MAX];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, path, sizeof path - 1);
    ssize_t wanted = suffix ? (ssize_t)strlen(suffix) : 0;
    return wanted > 0 && length >= wanted && memcmp(path + length - wanted, suffix, wanted) == 0;
}

// A process that cannot record must not go on as if it did.
static void put(int out, const void *data, size_t count) {
    if (NEXT(write)(out, data, count) != (ssize_t)count) abort();
}

static void record(char kind, int fd, uint64_t offset, const struct iovec *parts, int count,
                   uint64_t length) {
    if (kind == 'W' && (fcntl(fd, F_GETFL) & O_DSYNC)) kind = 'D';
    int out = open(getenv("WEED_RECORD"), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
    if (out < 0) abort();
    put(out, &kind, 1);
    put(out, &offset, 8);
    put(out, &length, 8);
    for (int i = 0; i < count && length > 0; i++) {
        size_t part = parts[i].iov_len < length ? parts[i].iov_len : length;
        put(out, parts[i].iov_base, part);
        length -= part;
    }
    close(out);
}

static ssize_t written(int fd, const struct iovec *parts, int count, off64_t at, ssize_t done) {
    if (done > 0) record('W', fd, at, parts, count, done);
    return done;
}

#define RECORDED(body)                     \
    if (!is_recorded(fd)) return (body);   \
    pthread_mutex_lock(&lock);             \
    ssize_t done = (body);

#define END                                \
    pthread_mutex_unlock(&lock);           \
    return done;

ssize_t write(int fd, const void *data, size_t n) {
    struct iovec one = {(void *)data, n};
    off64_t at = lseek64(fd, 0, SEEK_CUR);
    RECORDED(NEXT(write)(fd, data, n))
    written(fd, &one, 1, at, done);
    END
}

ssize_t writev(int fd, const struct iovec *parts, int count) {
    off64_t at = lseek64(fd, 0, SEEK_CUR);
    RECORDED(NEXT(writev)(fd, parts, count))
    written(fd, parts, count, at, done);
    END
}

#define POSITIONED(name, offset_type)                                          \
    ssize_t name(int fd, const void *data, size_t n, offset_type at) {         \
        struct iovec one = {(void *)data, n};                                  \
        RECORDED(NEXT(name)(fd, data, n, at))                                  \
        written(fd, &one, 1, at, done);                                        \
        END                                                                    \
    }

#define POSITIONED_PARTS(name, offset_type)                                    \
    ssize_t name(int fd, const struct iovec *parts, int count, offset_type at) { \
        RECORDED(NEXT(name)(fd, parts, count, at))                             \
        written(fd, parts, count, at, done);                                   \
        END                                                                    \
    }

POSITIONED(pwrite, off_t)
POSITIONED(pwrite64, off64_t)
POSITIONED_PARTS(pwritev, off_t)
POSITIONED_PARTS(pwritev64, off64_t)

#define SYNC(name)                                          \
    int name(int fd) {                                      \
        RECORDED(NEXT(name)(fd))                            \
        if (done == 0) record('S', fd, 0, NULL, 0, 0);      \
        END                                                 \
    }

SYNC(fsync)
SYNC(fdatasync)

#define TRUNCATION(name, length_type)                       \
    int name(int fd, length_type length) {                  \
        RECORDED(NEXT(name)(fd, length))                    \
        if (done == 0) record('T', fd, length, NULL, 0, 0); \
        END                                                 \
    }

TRUNCATION(ftruncate, off_t)
TRUNCATION(ftruncate64, off64_t)
