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

/// Waits for a child to end without reaping it, and returns its exit code or its negated signal.
int weed_child_exit_status(int child);

/// Names this process, and has the kernel kill it when the thread that started it ends.
void weed_child_attach(const char *name);

#endif
