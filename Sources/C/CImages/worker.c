#define _GNU_SOURCE
#include "CImages.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static int spawn(pid_t *worker, const char *path, const char *argument, int input, int output) {
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    int error = posix_spawn_file_actions_adddup2(&files, input, STDIN_FILENO);
    if (!error) error = posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    if (!error) error = posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    // LMDB opens its files without close-on-exec.
    if (!error) error = posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);

    // Terminals and systemd signal every process of a server, which still has requests to finish.
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGINT);
    sigaddset(&blocked, SIGTERM);
    sigaddset(&blocked, SIGHUP);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &blocked);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);

    char *arguments[] = {"weed", (char *)argument, NULL}, *environment[] = {NULL};
    if (!error) error = posix_spawn(worker, path, &files, &attributes, arguments, environment);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return error;
}

pid_t weed_worker_spawn(const char *path, const char *argument, int *input, int *output) {
    int in[2], out[2];
    if (pipe2(in, O_CLOEXEC) != 0) return -1;
    pid_t worker = -1;
    int error = pipe2(out, O_CLOEXEC) == 0 ? 0 : errno;
    if (!error) {
        error = spawn(&worker, path, argument, in[0], out[1]);
        close(out[1]);
        if (error) close(out[0]);
    }
    close(in[0]);
    if (error) {
        close(in[1]);
        errno = error;
        return -1;
    }
    // Fewer context switches for each image; the default size works too.
    fcntl(in[1], F_SETPIPE_SZ, 1 << 20);
    fcntl(in[1], F_SETFL, O_NONBLOCK);
    fcntl(out[0], F_SETFL, O_NONBLOCK);
    *input = in[1];
    *output = out[0];
    return worker;
}

int weed_worker_exit_status(pid_t worker) {
    siginfo_t info = {0};
    while (waitid(P_PID, worker, &info, WEXITED | WNOWAIT) != 0 && errno == EINTR) {}
    return info.si_code == CLD_EXITED ? info.si_status : -info.si_status;
}

// By prlimit64, which the systemd units allow; they deny setrlimit, as part of @resources.
static int lower(int resource, rlim_t value) {
    struct rlimit limit;
    if (prlimit(0, resource, NULL, &limit) != 0) return -1;
    if (value < limit.rlim_cur) limit.rlim_cur = value;
    limit.rlim_max = limit.rlim_cur;
    return prlimit(0, resource, &limit, NULL);
}

int weed_worker_confine(size_t memory) {
    prctl(PR_SET_NAME, "weed-image");
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    // The Swift runtime would spend seconds on a backtrace that nobody reads.
    const int faults[] = {SIGSEGV, SIGBUS, SIGILL, SIGFPE, SIGABRT, SIGTRAP};
    for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) signal(faults[i], SIG_DFL);
    // A machine or container that runs out of memory is to lose a worker, not the server.
    int score = open("/proc/self/oom_score_adj", O_WRONLY);
    if (score >= 0) {
        (void)!write(score, "1000", 4);
        close(score);
    }
    return lower(RLIMIT_DATA, memory) || lower(RLIMIT_CORE, 0) || lower(RLIMIT_FSIZE, 0) ? -1 : 0;
}
