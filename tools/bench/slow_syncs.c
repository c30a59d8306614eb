// Runs a program whose syncs take longer, as on a hard disk:  slow_syncs CONTROL PROGRAM [ARGUMENTS]
//
// The file CONTROL holds a `struct control`. A seccomp filter (Linux 5.19 or later) stops the calls, because a preloaded library does not reach
// a static program. A write to a file opened with O_DSYNC is a sync too: MinIO stores small objects that way, and LMDB ends its commits so.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

struct control { long delay_microseconds, syncs; };
// Each waiting sync holds a thread of the program, and no server has this many.
enum { MOST_WAITING = 1 << 16, MILLION = 1000000 };
static struct { __u64 id; long due; } waiting[MOST_WAITING];

#define STOP(call) BPF_JUMP(BPF_JMP | BPF_JEQ, SYS_##call, 0, 1), BPF_STMT(BPF_RET, SECCOMP_RET_USER_NOTIF)
static struct sock_filter filter[] = {
    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
    STOP(fsync), STOP(fdatasync), STOP(syncfs), STOP(msync), STOP(write), STOP(writev), STOP(pwrite64), STOP(pwritev), STOP(pwritev2),
    BPF_STMT(BPF_RET, SECCOMP_RET_ALLOW)};

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * MILLION + time.tv_nsec / 1000;
}

static int is_sync(const struct seccomp_notif *call) {
    int number = call->data.nr;
    if (number == SYS_fsync || number == SYS_fdatasync || number == SYS_syncfs) return 1;
    if (number == SYS_msync) return call->data.args[2] & MS_SYNC;
    if (number == SYS_pwritev2 && call->data.args[5] & (RWF_DSYNC | RWF_SYNC)) return 1;
    char path[64];
    snprintf(path, sizeof path, "/proc/%u/fdinfo/%d", call->pid, (int)call->data.args[0]);
    FILE *file = fopen(path, "r");
    if (!file) return 0;
    unsigned flags;
    int is_read = fscanf(file, "pos: %*s flags: %o", &flags) == 1;
    fclose(file);
    return is_read && flags & O_DSYNC;
}

static void resume(int listener, __u64 id) {
    ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &(struct seccomp_notif_resp){.id = id, .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE});
}

// The supervisor inherits the filter, so it must never write. All syncs wait equally long, so they are due in the order of their arrival.
static void supervise(int listener, volatile struct control *control) {
    for (unsigned short first = 0, end = 0;;) {
        long time = now();
        while (first != end && waiting[first].due <= time) resume(listener, waiting[first++].id);
        long left = first == end ? MILLION : waiting[first].due - time;
        struct seccomp_notif call = {0};
        if (ppoll(&(struct pollfd){listener, POLLIN, 0}, 1, &(struct timespec){left / MILLION, left % MILLION * 1000}, NULL) < 1) continue;
        if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call)) continue;
        if (control->delay_microseconds && is_sync(&call)) {
            control->syncs++;
            waiting[end].id = call.id;
            waiting[end++].due = now() + control->delay_microseconds;
        } else {
            resume(listener, call.id);
        }
    }
}

int main(int count, char **words) {
    if (count < 3) errx(2, "expected a control file and a program");
    struct control *control = mmap(NULL, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, open(words[1], O_RDWR | O_CLOEXEC), 0);
    if (control == MAP_FAILED) err(1, "cannot map %s", words[1]);
    prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
    // Without the second flag, each of the signals with which Go preempts its threads would start a delay again.
    int listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_NEW_LISTENER | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV,
                           &(struct sock_fprog){sizeof filter / sizeof *filter, filter});
    if (listener < 0) err(1, "cannot install the seccomp filter, which needs Linux 5.19");
    // The program keeps this process id, so that the caller can measure it and end it. The supervisor ends with it.
    pid_t program = getpid();
    if (fork() == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (getppid() != program) return 0;
        supervise(listener, control);
    }
    close(listener);
    execvp(words[2], words + 2);
    err(127, "cannot run %s", words[2]);
}
