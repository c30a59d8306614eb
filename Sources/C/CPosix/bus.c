#define _GNU_SOURCE
#include "CPosix.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/vfs.h>
#include <unistd.h>

// All of this runs inside a signal handler: no memory is taken, no lock, and nothing is called that
// signal-safety(7) does not name, apart from plain system calls.

static struct sigaction before;
static int maps = -1;
static atomic_flag is_taken = ATOMIC_FLAG_INIT;
// Where this thread continues after a fault, while it is in weed_read_mapped.
static __thread sigjmp_buf *volatile recovery __attribute__((tls_model("initial-exec")));

static int digit(char c) { return c <= '9' ? c - '0' : c - 'a' + 10; }

struct range {
    uintptr_t start, end;
};

// The name and range of the file that an address is mapped from, out of lines like
// `7f01c0-7f02c0 r--s 00000000 fe:00 1234    /data/3.1.lmdb`; 0 when there is none.
static int find_file(uintptr_t address, char *name, size_t size, struct range *range) {
    static char buffer[4096];
    enum { START, END, MIDDLE, NAME } part = START;
    uintptr_t start = 0, end = 0;
    size_t length = 0;
    ssize_t count;
    while ((count = read(maps, buffer, sizeof buffer)) > 0 || (count < 0 && errno == EINTR)) {
        for (ssize_t i = 0; i < count; i++) {
            char c = buffer[i];
            if (c == '\n') {
                name[length] = 0;
                *range = (struct range){start, end};
                if (start <= address && address < end) return length > 0;
                start = end = length = 0;
                part = START;
            } else if (part == START) {
                if (c == '-') part = END;
                else start = start << 4 | digit(c);
            } else if (part == END) {
                if (c == ' ') part = MIDDLE;
                else end = end << 4 | digit(c);
            } else if (part == NAME || c == '/') {
                part = NAME;
                if (length + 1 < size) name[length++] = c;
            }
        }
    }
    return 0;
}

static int ends(const char *name, const char *suffix) {
    size_t length = strlen(name), end = strlen(suffix);
    return length > end && strcmp(name + length - end, suffix) == 0;
}

// Goes on with a private copy of an index's lock file, if the fault was a write to a readable page.
// A full btrfs refuses such writes once it lacks space for metadata. The file is removed, because a
// later opening must not find its outdated transaction number.
static int make_private(const char *name, struct range range, uintptr_t address) {
    if (!ends(name, ".lmdb-lock")) return 0;
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return 0;
    char byte;
    int is_done = pread(fd, &byte, 1, address - range.start) == 1 && unlink(name) == 0 &&
                  mmap((void *)range.start, range.end - range.start, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_FIXED, fd, 0) != MAP_FAILED;
    close(fd);
    return is_done;
}

static void tell(const char *name) {
    static char line[PATH_MAX + 512];
    const char *next = "exiting; the file is unchanged: check the disk, then restore or remove the file";
    // an index of a volume, or what LMDB keeps its locks in
    if (ends(name, ".lmdb") || ends(name, "-lock")) {
        next = unlink(name) == 0 ? "exiting; the file was removed, and the next start rebuilds it"
                                 : "exiting; remove the file before the next start, which rebuilds it";
    }
    const char *parts[] = {"weed: I/O error reading ", name, ": ", next, "\n"};
    size_t length = 0;
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        size_t part = strlen(parts[i]);
        if (part > sizeof line - length) part = sizeof line - length;
        memcpy(line + length, parts[i], part);
        length += part;
    }
    if (write(STDERR_FILENO, line, length) < 0) return;
}

// Does not return if the fault happened in weed_read_mapped.
static void recover(siginfo_t *info, void *context) {
    if (recovery && info->si_code == BUS_ADRERR) {
        // The mask is restored here, because saving it would cost every read a system call.
        pthread_sigmask(SIG_SETMASK, &((ucontext_t *)context)->uc_sigmask, 0);
        siglongjmp(*recovery, 1);
    }
}

static void on_bus_error(int number, siginfo_t *info, void *context) {
    recover(info, context);
    static char name[PATH_MAX + 16];
    // The number of private copies, and its value when this thread last repeated an access.
    static unsigned copies;
    static __thread unsigned seen __attribute__((tls_model("initial-exec")));
    int saved = errno;
    // A second thread waits for the first one, which usually ends the process.
    while (atomic_flag_test_and_set(&is_taken)) poll(0, 0, 1);
    // another reason, such as a signal from another process, says nothing about a file
    int is_fault = info->si_code == BUS_ADRERR;
    uintptr_t address = (uintptr_t)info->si_addr;
    struct range range;
    if (is_fault && lseek(maps, 0, SEEK_SET) == 0 && find_file(address, name, sizeof name, &range)) {
        copies += make_private(name, range, address);
        // The access is repeated once after each copy, which another thread may have made for it.
        if (seen != copies) {
            seen = copies;
            atomic_flag_clear(&is_taken);
            errno = saved;
            return;
        }
        tell(name);
    }
    sigaction(number, &before, 0);
    raise(number);
}

int weed_read_mapped(int (*body)(void *), void *context) {
    sigjmp_buf point;
    if (sigsetjmp(point, 0)) {
        recovery = 0;
        return EIO;
    }
    recovery = &point;
    int result = body(context);
    recovery = 0;
    return result;
}

int weed_watch_mapped_files(void) {
    // opened now: there may be no descriptor left when it is needed
    if (maps < 0) maps = open("/proc/self/maps", O_RDONLY | O_CLOEXEC);
    if (maps < 0) return -1;
    struct sigaction action;
    memset(&action, 0, sizeof action);
    action.sa_sigaction = on_bus_error;
    action.sa_flags = SA_SIGINFO;
    sigfillset(&action.sa_mask);
    return sigaction(SIGBUS, &action, &before);
}

static struct sigaction embedder;
static int guard_result = -1;

// The handler within another program, which decides about every SIGBUS that is not ours.
static void on_embedded_bus_error(int number, siginfo_t *info, void *context) {
    recover(info, context);
    // The kernel does not let a program ignore a fault, but only a signal from a process.
    if (embedder.sa_handler == SIG_IGN && info->si_code <= 0) return;
    int is_fatal = embedder.sa_handler == SIG_DFL || embedder.sa_handler == SIG_IGN;
    if (is_fatal || (embedder.sa_flags & SA_RESETHAND)) signal(number, SIG_DFL);
    if (is_fatal) raise(number);
    else if (embedder.sa_flags & SA_SIGINFO) embedder.sa_sigaction(number, info, context);
    else embedder.sa_handler(number);
}

static void install_guard(void) {
    if (sigaction(SIGBUS, 0, &embedder) != 0) return;
    // The earlier handler keeps the mask and the stack that it asked for.
    struct sigaction action = embedder;
    action.sa_sigaction = on_embedded_bus_error;
    action.sa_flags = (embedder.sa_flags & (SA_ONSTACK | SA_NODEFER | SA_RESTART)) | SA_SIGINFO;
    guard_result = sigaction(SIGBUS, &action, 0);
}

int weed_guard_mapped_reads(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install_guard);
    return guard_result;
}

int64_t weed_file_system_type(const char *path) {
    struct statfs status;
    return statfs(path, &status) == 0 ? (int64_t)(uint32_t)status.f_type : -1;
}
