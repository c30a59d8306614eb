#ifndef CPOSIX_H
#define CPOSIX_H

#include <malloc.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/sendfile.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <sys/xattr.h>

/// CRC-32C (Castagnoli) of `length` bytes, continuing from `crc` (0 to start).
/// Uses the processor's instruction where it has one, a table elsewhere.
uint32_t weed_crc32c(uint32_t crc, const void *bytes, size_t length);

/// preadv2 with RWF_NOWAIT: only what the page cache holds. -1 and errno EAGAIN when it would block.
ssize_t weed_pread_nowait(int fd, void *buffer, size_t length, off_t offset);

/// Drops a file of this length from the page cache, and returns whether its next reads are certain to reach the disk.
int weed_evict(int fd, off_t length);

/// Whether the page cache holds all of a range, by cachestat or else mincore; 0 also where neither can say.
int weed_is_cached(int fd, off_t offset, off_t length);

/// fallocate with FALLOC_FL_KEEP_SIZE: reserves blocks, leaves the length.
int weed_reserve(int fd, off_t offset, off_t length);

/// Starts write-back of a range without waiting for it.
int weed_start_writeback(int fd, off_t offset, off_t length);

/// `syncfs(2)`, which Swift does not import.
int weed_syncfs(int fd);

/// Another descriptor of an open file, whose writes go past the page cache; -1 where there is none.
int weed_reopen_direct(int fd);

/// copy_file_range; advances both offsets.
ssize_t weed_copy_range(int from, off_t *from_offset, int to, off_t *to_offset, size_t length);

/// Names the calling thread, cut to 15 bytes; shown by top and debuggers.
void weed_name_thread(const char *name);

/// The calling kernel thread's id, for diagnostics.
int weed_thread_id(void);

/// accept4 for TCP, close-on-exec and without blocking; the peer's address is left in `address`, 16 bytes,
/// an IPv4 one as `::ffff:a.b.c.d`, all zeros when there is none.
int weed_accept(int listener, uint8_t *address, uint16_t *port);

/// recv without flags. Like the other calls of every request it goes past the C library's wrapper, which
/// pays two atomic operations so that a thread can be cancelled in it; none of ours ever is.
ssize_t weed_receive(int fd, void *buffer, size_t length);

/// send.
ssize_t weed_send(int fd, const void *bytes, size_t length, int flags);

/// epoll_ctl for a descriptor whose events come with `token`.
int weed_epoll_set(int epoll, int operation, int fd, uint32_t events, uint64_t token);

/// The events of `epoll_wait`, taken apart into two arrays.
int weed_epoll_wait(int epoll, uint32_t *events, uint64_t *tokens, int count, int milliseconds);

/// From here on SIGBUS, which is how the disk says that it cannot read a mapped file, has the file named on
/// standard error, and removed if its name ends in `.lmdb` or `-lock`; then the signal ends the process.
/// 0, or -1 and errno.
int weed_watch_mapped_files(void);

/// Returns `body(context)`, or EIO if that meets an unreadable mapped page after `weed_watch_mapped_files`.
/// `body` is then abandoned, so it must hold no lock.
int weed_read_mapped(int (*body)(void *), void *context);

/// From here on `weed_read_mapped` survives a fault, and any other SIGBUS goes to the handler that was
/// installed before. Only the first call has an effect. 0, or -1 if there can be no handler.
int weed_guard_mapped_reads(void);

/// A mapping of a file that may grow, and a record of which of its pages were lately in the page cache.
struct weed_mapping;

/// Null if there is no memory or no handler of SIGBUS. The descriptor must outlive the mapping.
struct weed_mapping *weed_mapping_create(int fd);
void weed_mapping_destroy(struct weed_mapping *mapping);

/// Lets go of the file's pages, which the kernel cannot drop while they are mapped. Copies then give zeros.
void weed_mapping_detach(struct weed_mapping *mapping);

/// Notes that a read has just found a range in the page cache, or brought it there.
void weed_mapping_note(struct weed_mapping *mapping, uint64_t offset, size_t length);

/// Whether all of a range was noted or copied within about a minute.
int weed_mapping_has(struct weed_mapping *mapping, uint64_t offset, size_t length);

/// Copies such a range and returns 1; 0 for any other range, and if a page cannot be read.
int weed_mapping_copy(struct weed_mapping *mapping, void *target, uint64_t offset, size_t length);

/// The type of the file system that holds a path, as statfs(2) lists them; -1 and errno.
int64_t weed_file_system_type(const char *path);

/// What fstatfs(2) says of the file system that holds an open file; the type is -1 after an error.
struct weed_file_system { int64_t type; uint64_t block_bytes, available_blocks; };
struct weed_file_system weed_file_system_of(int fd);

/// Whether a file on XFS has an extent size hint.
int weed_has_extent_hint(int fd);

/// Sets the extent size hint of a file on XFS, which must have no blocks yet; 0, or -1 and errno.
int weed_set_extent_hint(int fd, uint32_t bytes);

/// Whether a file is on a btrfs that has neither a second copy nor parity for any of its data.
int weed_btrfs_has_one_copy(int fd);

/// Sets FS_NOCOW_FL on a file if it is empty and on btrfs; a failure is ignored.
void weed_disable_copy_on_write(int fd);

/// A number made of a file's inode and time of creation; 0 if the file system does not report both.
uint64_t weed_file_identity(const char *path);

/// Blocks every signal that is not a fault of the calling thread's own.
void weed_block_signals(void);

/// Marks the calling thread as one that requests wait for; see weed_is_request_thread.
void weed_mark_request_thread(void);
int weed_is_request_thread(void);

/// Waits for a sem_t by the monotonic clock, since a step of the wall clock would end or prolong sem_timedwait.
/// Returns 0, or -1 after the timeout.
int weed_semaphore_wait(void *semaphore, int64_t nanoseconds);

/// Sleeps while a 32-bit word has the expected value, and wakes one such sleeper.
void weed_futex_wait(const void *word, uint32_t expected);
void weed_futex_wake(const void *word);

/// Tells the processor that the caller is polling.
void weed_pause(void);

/// Returns the processor on which the caller is running, or -1.
int weed_current_processor(void);

#endif
