// Preloaded into a server under test. While the file named by WEED_STALL_TRIGGER exists, every
// call on a file under WEED_STALL_DIRECTORY blocks, and none of its data counts as cached.
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define NEXT(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
#define SYS_CACHESTAT 451

static int is_triggered(void) {
    const char *trigger = getenv("WEED_STALL_TRIGGER");
    return trigger && NEXT(access)(trigger, F_OK) == 0;
}

static int is_stalled_path(const char *path) {
    const char *directory = getenv("WEED_STALL_DIRECTORY");
    return directory && strncmp(path, directory, strlen(directory)) == 0 && is_triggered();
}

static int is_stalled_file(int descriptor) {
    if (!is_triggered()) return 0;
    char link[64], path[PATH_MAX] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    return readlink(link, path, sizeof path - 1) > 0 && is_stalled_path(path);
}

#define STALLS(type, name, condition, parameters, ...) \
    type name parameters {                             \
        while (condition) usleep(50000);               \
        return NEXT(name)(__VA_ARGS__);                \
    }
#define BY_FILE(type, name, ...) STALLS(type, name, is_stalled_file(fd), __VA_ARGS__)
#define BY_PATH(type, name, ...) STALLS(type, name, is_stalled_path(path), __VA_ARGS__)

BY_FILE(ssize_t, pread, (int fd, void *data, size_t n, off_t at), fd, data, n, at)
BY_FILE(ssize_t, pwrite, (int fd, const void *data, size_t n, off_t at), fd, data, n, at)
BY_FILE(ssize_t, pwritev, (int fd, const struct iovec *v, int n, off_t at), fd, v, n, at)
BY_FILE(int, fsync, (int fd), fd)
BY_FILE(int, fdatasync, (int fd), fd)
BY_FILE(int, fstat, (int fd, struct stat *status), fd, status)
BY_FILE(int, ftruncate, (int fd, off_t length), fd, length)
BY_FILE(int, fallocate, (int fd, int mode, off_t at, off_t length), fd, mode, at, length)
BY_PATH(int, access, (const char *path, int mode), path, mode)
BY_PATH(int, stat, (const char *path, struct stat *status), path, status)
BY_PATH(int, lstat, (const char *path, struct stat *status), path, status)
BY_PATH(int, statvfs, (const char *path, struct statvfs *status), path, status)
BY_PATH(int, rename, (const char *path, const char *new_path), path, new_path)
BY_PATH(int, unlink, (const char *path), path)
BY_PATH(DIR *, opendir, (const char *path), path)

int open(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    mode_t mode = va_arg(rest, mode_t);
    va_end(rest);
    while (is_stalled_path(path)) usleep(50000);
    return NEXT(open)(path, flags, mode);
}

// The server makes the two calls that ask the page cache through syscall().
long syscall(long number, ...) {
    long a[6];
    va_list rest;
    va_start(rest, number);
    for (int i = 0; i < 6; i++) a[i] = va_arg(rest, long);
    va_end(rest);
    if ((number == SYS_preadv2 || number == SYS_CACHESTAT) && is_stalled_file((int)a[0])) {
        if (number == SYS_preadv2) return errno = EAGAIN, -1;
        memset((void *)a[2], 0, 5 * sizeof(long));
        return 0;
    }
    return NEXT(syscall)(number, a[0], a[1], a[2], a[3], a[4], a[5]);
}
