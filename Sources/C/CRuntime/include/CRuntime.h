#ifndef CRUNTIME_H
#define CRUNTIME_H

#include <stddef.h>

// Swift's runtime assumes a machine without shortages. This target replaces the few calls where that
// assumption would end or block the process. Only the executable links it, so the library's users keep theirs.

/// The arguments that the C library passed to the program, ending in a null pointer.
///
/// Swift's `CommandLine` reads them from /proc or finds them next to `environ`, and both can fail.
char *const *weed_arguments(void);

/// Starts `count` spare threads, which run the runtime's workers when no thread can be created.
///
/// `shortage` is called each time that creating a thread fails, with whether a spare thread will take over.
/// If none will, the runtime tries again after a second.
void weed_keep_spare_threads(int count, void (*shortage)(_Bool is_covered));

/// Makes `malloc` reuse blocks of up to `bytes`, and keep up to twice as much free memory in each arena.
void weed_reuse_blocks(size_t bytes);

/// Starts this program again with the `count` null-terminated `words`, and returns the child's pid, or -1 and `errno`.
///
/// `channel` receives a socket whose other end is the child's standard input.
int weed_child_spawn(const char *words, int count, int *channel);

/// Returns whether all threads of a child have ended, without reaping it.
///
/// `status` then receives its exit code or its negated signal.
_Bool weed_child_has_ended(int child, int *status);

/// Breaks off this process's network connections, and exits at once.
///
/// A thread that is stuck in a disk would keep them open, and their peers would wait for a response.
_Noreturn void weed_child_exit(int code);

/// Names this process, and has the kernel kill it when the thread that started it ends.
void weed_child_attach(const char *name);

/// Gives the calling thread an empty table of descriptors, and returns whether the kernel could do that.
///
/// If the thread then gets stuck in a disk, it keeps no port or lock of its process beyond that one's end.
_Bool weed_leave_descriptors(void);

/// Moves a listening socket to a thread with a table of descriptors of its own, which accepts its connections.
///
/// Returns the socket on which they arrive, or -1 if `listener` is left as it was. Once the socket is shut
/// down for writing, the thread passes on the backlog, closes `listener`, and ends.
int weed_relay_start(int listener);

/// Returns the next connection from a relay, and stores its peer as a `sockaddr_storage`; or returns -1 and `errno`.
///
/// The error is `EAGAIN` if no connection is waiting, or the relay has ended.
int weed_relay_receive(int inlet, _Bool waits, void *peer);

#endif
