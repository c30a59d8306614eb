#define _GNU_SOURCE
#include "CRuntime.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static int spawn(pid_t *child, char *const *arguments, int channel) {
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    int error = posix_spawn_file_actions_adddup2(&files, channel, STDIN_FILENO);
    // LMDB opens its files without close-on-exec.
    if (!error) error = posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);

    // The calling thread blocks all signals, and the child must get those of its faults.
    // SIGHUP must not end it before it has a handler, nor SIGTTOU stop it when it logs to a terminal.
    sigset_t blocked;
    sigemptyset(&blocked);
    sigaddset(&blocked, SIGHUP);
    sigaddset(&blocked, SIGTTOU);
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &blocked);
    // A terminal signals a whole process group, but the child has to outlast its parent's requests.
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETPGROUP);

    // This path still leads to the running release after an upgrade has replaced its file.
    if (!error) error = posix_spawn(child, "/proc/self/exe", &files, &attributes, arguments, environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    return error;
}

int weed_child_spawn(const char *words, int count, int *channel) {
    char *arguments[count + 1];
    for (int i = 0; i < count; i++) {
        arguments[i] = (char *)words;
        while (*words++) {}
    }
    arguments[count] = NULL;
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) return -1;
    pid_t child = -1;
    int error = spawn(&child, arguments, ends[1]);
    close(ends[1]);
    if (error) {
        close(ends[0]);
        errno = error;
        return -1;
    }
    *channel = ends[0];
    return child;
}

_Bool weed_child_has_ended(int child, int *status) {
    siginfo_t info = {0};
    if (waitid(P_PID, child, &info, WEXITED | WNOWAIT | WNOHANG) == 0 && info.si_pid == 0) return 0;
    *status = info.si_code == CLD_EXITED ? info.si_status : -info.si_status;
    return 1;
}

void weed_child_exit(int code) {
    DIR *descriptors = opendir("/proc/self/fd");
    for (struct dirent *entry; descriptors && (entry = readdir(descriptors));) {
        int descriptor = atoi(entry->d_name), domain = 0;
        socklen_t length = sizeof domain;
        // The standard streams are shared with the parent.
        if (descriptor <= STDERR_FILENO || getsockopt(descriptor, SOL_SOCKET, SO_DOMAIN, &domain, &length) != 0) continue;
        if (domain == AF_INET || domain == AF_INET6) shutdown(descriptor, SHUT_RDWR);
    }
    _exit(code);
}

void weed_child_attach(const char *name) {
    prctl(PR_SET_NAME, name);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
}
