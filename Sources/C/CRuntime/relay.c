#define _GNU_SOURCE
#include "CRuntime.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

// This is CLOSE_RANGE_UNSHARE, which older headers lack.
enum { UNSHARE_TABLE = 1 << 1 };
// The most connections that are taken from the backlog after the relay was told to end.
enum { DRAIN_LIMIT = 4096 };
enum { STACK_BYTES = 256 << 10 };

// The relay's thread makes its system calls directly, because a sanitizer assumes one table of descriptors.
static int close_between(unsigned first, unsigned last, unsigned flags) {
    return (int)syscall(SYS_close_range, first, last, flags);
}

_Bool weed_leave_descriptors(void) { return close_between(0, ~0U, UNSHARE_TABLE) == 0; }

/// Gives the calling thread a table of its own, with only these two descriptors.
static _Bool keep_only(int one, int other) {
    int low = one < other ? one : other, high = one < other ? other : one;
    if (close_between(high + 1, ~0U, UNSHARE_TABLE) != 0) return 0;
    if (low > 0) close_between(0, low - 1, 0);
    if (low + 1 < high) close_between(low + 1, high - 1, 0);
    return 1;
}

/// One connection on its way: the peer's address, and room for the descriptor.
struct parcel {
    struct iovec address;
    struct msghdr message;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static void prepare(struct parcel *parcel, struct sockaddr_storage *peer) {
    memset(parcel, 0, sizeof *parcel);
    parcel->address = (struct iovec){peer, sizeof *peer};
    parcel->message.msg_iov = &parcel->address;
    parcel->message.msg_iovlen = 1;
    parcel->message.msg_control = parcel->control;
    parcel->message.msg_controllen = sizeof parcel->control;
}

/// Passes the next connection on, and returns whether there may be another.
static _Bool pass(int listener, int outlet) {
    struct sockaddr_storage peer = {0};
    socklen_t length = sizeof peer;
    int connection = (int)syscall(SYS_accept4, listener, &peer, &length, SOCK_NONBLOCK);
    if (connection < 0) {
        // A shortage leaves the connection waiting, and the thread would spin.
        if (errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) usleep(100000);
        return errno == ECONNABORTED || errno == EINTR;
    }
    struct parcel parcel;
    prepare(&parcel, &peer);
    struct cmsghdr *header = CMSG_FIRSTHDR(&parcel.message);
    header->cmsg_level = SOL_SOCKET;
    header->cmsg_type = SCM_RIGHTS;
    header->cmsg_len = CMSG_LEN(sizeof connection);
    memcpy(CMSG_DATA(header), &connection, sizeof connection);
    // This blocks while the event loop is behind, so further connections wait in the backlog.
    while (syscall(SYS_sendmsg, outlet, &parcel.message, MSG_NOSIGNAL) < 0 && errno == EINTR) {}
    syscall(SYS_close, connection);
    return 1;
}

struct handover {
    int listener, outlet;
    _Bool is_taken;
    sem_t done;
};

static void *relay(void *argument) {
    struct handover *handover = argument;
    int listener = handover->listener, outlet = handover->outlet;
    _Bool is_taken = handover->is_taken = keep_only(listener, outlet);
    sem_post(&handover->done);
    if (!is_taken) return 0;
    prctl(PR_SET_NAME, "relay");
    struct pollfd watched[] = {{outlet, POLLIN, 0}, {listener, POLLIN, 0}};
    while (syscall(SYS_ppoll, watched, 2, NULL, NULL, 0) < 0 || !watched[0].revents) pass(listener, outlet);
    for (int count = 0; count < DRAIN_LIMIT && pass(listener, outlet); count++) {}
    // The port must be free by the time that the event loop sees the end.
    syscall(SYS_close, listener);
    syscall(SYS_close, outlet);
    return 0;
}

int weed_relay_start(int listener) {
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return -1;
    struct handover handover = {.listener = listener, .outlet = ends[1]};
    sem_init(&handover.done, 0, 0);
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    // The thread inherits this mask, so that it receives no signal that another thread waits for.
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    // The thread starts joinable, because a spare thread of the runtime may stand in for a detached one.
    pthread_t thread;
    int error = pthread_create(&thread, &attributes, relay, &handover);
    pthread_sigmask(SIG_SETMASK, &before, 0);
    pthread_attr_destroy(&attributes);
    if (!error) {
        pthread_detach(thread);
        while (sem_wait(&handover.done) != 0) {}
    }
    sem_destroy(&handover.done);
    close(ends[1]);
    close(handover.is_taken ? listener : ends[0]);
    return handover.is_taken ? ends[0] : -1;
}

int weed_relay_receive(int inlet, _Bool waits, void *peer) {
    struct parcel parcel;
    prepare(&parcel, peer);
    ssize_t count = recvmsg(inlet, &parcel.message, MSG_CMSG_CLOEXEC | (waits ? 0 : MSG_DONTWAIT));
    if (count == 0) errno = EAGAIN;
    if (count <= 0) return -1;
    struct cmsghdr *header = CMSG_FIRSTHDR(&parcel.message);
    int connection = -1;
    if (header && header->cmsg_len == CMSG_LEN(sizeof connection)) {
        memcpy(&connection, CMSG_DATA(header), sizeof connection);
    } else {
        // The kernel has closed a connection for which this process had no descriptor left.
        errno = EMFILE;
    }
    return connection;
}
