#define _GNU_SOURCE
#include "CPosix.h"
#include <errno.h>
#include <netinet/in.h>
#include <signal.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define EVENTS 256

int weed_accept(int listener, uint8_t *address, uint16_t *port) {
    struct sockaddr_storage from;
    socklen_t length = sizeof from;
    int fd = accept4(listener, (struct sockaddr *)&from, &length, SOCK_CLOEXEC | SOCK_NONBLOCK);
    memset(address, 0, 16);
    *port = 0;
    if (fd < 0) return fd;
    if (from.ss_family == AF_INET) {
        struct sockaddr_in *v4 = (struct sockaddr_in *)&from;
        address[10] = address[11] = 0xff;
        memcpy(address + 12, &v4->sin_addr, 4);
        *port = ntohs(v4->sin_port);
    } else if (from.ss_family == AF_INET6) {
        struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)&from;
        memcpy(address, &v6->sin6_addr, 16);
        *port = ntohs(v6->sin6_port);
    }
    return fd;
}

ssize_t weed_receive(int fd, void *buffer, size_t length) {
    return syscall(SYS_recvfrom, fd, buffer, length, 0, NULL, NULL);
}

ssize_t weed_send(int fd, const void *bytes, size_t length, int flags) {
    return syscall(SYS_sendto, fd, bytes, length, flags, NULL, 0);
}

int weed_epoll_set(int epoll, int operation, int fd, uint32_t events, uint64_t token) {
    struct epoll_event event = {.events = events, .data.u64 = token};
    return epoll_ctl(epoll, operation, fd, &event);
}

int weed_epoll_wait(int epoll, uint32_t *events, uint64_t *tokens, int count, int milliseconds) {
    struct epoll_event found[EVENTS];
    int n = (int)syscall(SYS_epoll_pwait, epoll, found, count < EVENTS ? count : EVENTS, milliseconds, NULL, 0L);
    for (int i = 0; i < n; i++) {
        events[i] = found[i].events;
        tokens[i] = found[i].data.u64;
    }
    return n;
}

void weed_block_signals(void) {
    sigset_t set;
    sigfillset(&set);
    sigdelset(&set, SIGSEGV);
    sigdelset(&set, SIGBUS);
    sigdelset(&set, SIGILL);
    sigdelset(&set, SIGFPE);
    sigdelset(&set, SIGTRAP);
    sigdelset(&set, SIGABRT);
    pthread_sigmask(SIG_BLOCK, &set, 0);
}
