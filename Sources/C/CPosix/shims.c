#define _GNU_SOURCE
#include "CPosix.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <linux/magic.h>
#include <sys/vfs.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

ssize_t weed_pread_nowait(int fd, void *buffer, size_t length, off_t offset) {
    struct iovec v = {.iov_base = buffer, .iov_len = length};
    return syscall(SYS_preadv2, fd, &v, 1L, (long)offset, (long)((uint64_t)offset >> 32), RWF_NOWAIT);
}

// Maps the range, which touches no page, and asks mincore whether every page is as resident as `wanted`.
static int has_residence(int fd, uint64_t offset, uint64_t end, uint64_t page, int wanted) {
    // of a file that the caller may not write, mincore reports every page as resident
    if (wanted && (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDWR) return 0;
    unsigned char pages[1024];
    for (uint64_t start = offset - offset % page; start < end; start += sizeof pages * page) {
        size_t length = end - start < sizeof pages * page ? end - start : sizeof pages * page;
        void *map = mmap(0, length, PROT_READ, MAP_SHARED, fd, (off_t)start);
        if (map == MAP_FAILED) return 0;
        int is_whole = mincore(map, length, pages) == 0;
        munmap(map, length);
        for (size_t i = 0; is_whole && i < (length + page - 1) / page; i++) is_whole = (pages[i] & 1) == wanted;
        if (!is_whole) return 0;
    }
    return 1;
}

int weed_evict(int fd, off_t length) {
    // Other file systems, such as ZFS, may answer from a cache that mincore does not show.
    struct statfs system;
    if (fstatfs(fd, &system) != 0 || (system.f_type != EXT4_SUPER_MAGIC && system.f_type != XFS_SUPER_MAGIC)) return 0;
    if (posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED) != 0) return 0;
    return has_residence(fd, 0, (uint64_t)length, (uint64_t)sysconf(_SC_PAGESIZE), 0);
}

int weed_is_cached(int fd, off_t offset, off_t length) {
    // struct cachestat_range and struct cachestat; older headers have neither them nor the call's number
    struct { uint64_t offset, length; } range = {(uint64_t)offset, (uint64_t)length};
    struct { uint64_t cached, dirty, writeback, evicted, recently_evicted; } pages;
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    if (length <= 0) return 0;
    uint64_t end = range.offset + range.length;
    if (syscall(451, fd, &range, &pages, 0) != 0) return has_residence(fd, range.offset, end, page, 1);
    return pages.cached == (end + page - 1) / page - range.offset / page;
}

int weed_reserve(int fd, off_t offset, off_t length) {
    return fallocate(fd, FALLOC_FL_KEEP_SIZE, offset, length);
}

int weed_start_writeback(int fd, off_t offset, off_t length) {
    return sync_file_range(fd, offset, length, SYNC_FILE_RANGE_WRITE);
}

int weed_reopen_direct(int fd) {
    // not by its name, which compaction changes
    char path[32];
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    return open(path, O_WRONLY | O_DIRECT | O_CLOEXEC);
}

ssize_t weed_copy_range(int from, off_t *from_offset, int to, off_t *to_offset, size_t length) {
    return copy_file_range(from, from_offset, to, to_offset, length, 0);
}

int weed_thread_id(void) {
    return (int)syscall(SYS_gettid);
}

void weed_name_thread(const char *name) {
    char cut[16];
    strncpy(cut, name, 15);
    cut[15] = 0;
    pthread_setname_np(pthread_self(), cut);
}

int weed_syncfs(int fd) { return syncfs(fd); }

uint64_t weed_file_identity(const char *path) {
    // Inodes are reused at once, and device numbers can change with a reboot.
    const unsigned wanted = STATX_INO | STATX_BTIME;
    struct statx status;
    if (statx(AT_FDCWD, path, 0, wanted, &status) != 0 || (status.stx_mask & wanted) != wanted) return 0;
    uint64_t created = (uint64_t)status.stx_btime.tv_sec * 1000000000 + status.stx_btime.tv_nsec;
    return created == 0 ? 0 : created ^ status.stx_ino * 0x9e3779b97f4a7c15;
}

static _Thread_local int is_request_thread;

void weed_mark_request_thread(void) { is_request_thread = 1; }

int weed_is_request_thread(void) { return is_request_thread; }

int weed_semaphore_wait(void *semaphore, int64_t nanoseconds) {
    struct timespec deadline;
    clock_gettime(CLOCK_MONOTONIC, &deadline);
    nanoseconds += deadline.tv_nsec;
    deadline.tv_sec += nanoseconds / 1000000000;
    deadline.tv_nsec = nanoseconds % 1000000000;
    int result;
    do result = sem_clockwait(semaphore, CLOCK_MONOTONIC, &deadline);
    while (result != 0 && errno == EINTR);
    return result;
}
