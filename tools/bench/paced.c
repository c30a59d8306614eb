// Sends HTTP requests to 127.0.0.1 at a fixed rate, and prints the line RESULT as post.lua does.
//
// A request's latency counts from the time at which it was due, so a slow response also counts
// against the requests that had to wait for a connection. POST bodies are those of post.lua.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { CONNECTIONS = 64, BODY = 1024, BUFFER = 8192, TIMEOUT_MS = 10000 };
// Requests are sent in bursts this many nanoseconds apart, because the client shares the cores.
static const long TICK = 250000;
#define BOUNDARY "------------------------5d2f81c7a94e03b6"

struct connection {
    int socket, received;
    long due;
    char response[BUFFER];
    long dropped;
};

static void fail(const char *what) {
    perror(what);
    exit(1);
}

static long now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000000L + time.tv_nsec;
}

static int ascending(const void *one, const void *other) {
    return (*(const long *)one > *(const long *)other) - (*(const long *)one < *(const long *)other);
}

static void send_request(int socket, const char *form, const char *path, const char *suffix, long number) {
    static char request[BUFFER], filler[BODY - 16];
    while (!filler[0]) for (size_t n = 0; n < sizeof filler; n++) filler[n] = (char)random();
    int length;
    if (!strcmp(form, "get")) {
        length = sprintf(request, "GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n", path);
    } else {
        int is_raw = !strcmp(form, "raw");
        const char *head = is_raw ? "" : "--" BOUNDARY "\r\nContent-Disposition: form-data; name=\"file\"; "
                                         "filename=\"photo.png\"\r\nContent-Type: image/png\r\n\r\n";
        const char *tail = is_raw ? "" : "\r\n--" BOUNDARY "--\r\n";
        length = sprintf(request, "POST %s%s HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: %s\r\nContent-Length: %zu\r\n\r\n%s%016ld",
                         path, suffix, is_raw ? "application/octet-stream" : "multipart/form-data; boundary=" BOUNDARY,
                         strlen(head) + BODY + strlen(tail), head, number);
        memcpy(request + length, filler, sizeof filler);
        length += sizeof filler;
        length += sprintf(request + length, "%s", tail);
    }
    if (write(socket, request, length) != length) fail("write");
}

// Returns the status of a complete response, or 0 if more is to come.
static int receive(struct connection *connection) {
    long count = read(connection->socket, connection->response + connection->received, BUFFER - 1 - connection->received);
    if (count <= 0) fail("read");
    connection->response[connection->received += count] = 0;
    char *end = strstr(connection->response, "\r\n\r\n"), *length = strcasestr(connection->response, "\r\nContent-Length:");
    if (!end) return 0;
    // Only the head is kept, so that a body may be larger than the buffer.
    connection->dropped += connection->response + connection->received - (end + 4);
    connection->received = end + 4 - connection->response;
    if (connection->dropped < (length ? atol(length + 17) : 0)) return 0;
    connection->received = connection->dropped = 0;
    return atoi(connection->response + 9);
}

int main(int argc, char **argv) {
    if (argc != 6) return fprintf(stderr, "usage: paced PORT RATE PATHS_FILE SUFFIX get|raw|multipart\n"), 2;
    long rate = atol(argv[2]), total = 0, sent = 0, done = 0, refused = 0;
    char **paths = NULL, line[256];
    FILE *file = fopen(argv[3], "r");
    if (!file) fail(argv[3]);
    while (fscanf(file, "%255s", line) == 1) {
        if (total % 4096 == 0 && !(paths = realloc(paths, (total + 4096) * sizeof *paths))) fail("realloc");
        paths[total++] = strdup(line);
    }
    long *latencies = calloc(total, sizeof *latencies);
    if (!latencies || total == 0 || rate <= 0) return fprintf(stderr, "paced: no paths, or no rate\n"), 2;

    static struct connection connections[CONNECTIONS], *idle[CONNECTIONS];
    int idle_count = 0, poller = epoll_create1(0), timer = timerfd_create(CLOCK_MONOTONIC, 0), on = 1;
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(atoi(argv[1])), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    for (struct connection *one = connections; one < connections + CONNECTIONS; one++) {
        one->socket = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(one->socket, (struct sockaddr *)&address, sizeof address)) fail("connect");
        setsockopt(one->socket, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        epoll_ctl(poller, EPOLL_CTL_ADD, one->socket, &(struct epoll_event){EPOLLIN, {.ptr = one}});
        idle[idle_count++] = one;
    }
    epoll_ctl(poller, EPOLL_CTL_ADD, timer, &(struct epoll_event){EPOLLIN, {.ptr = NULL}});
    long began = now() + 100 * TICK, progressed = began;
    timerfd_settime(timer, TFD_TIMER_ABSTIME, &(struct itimerspec){{0, TICK}, {began / 1000000000, began % 1000000000}}, NULL);

    while (done < total) {
        struct epoll_event events[CONNECTIONS + 1];
        int count = epoll_wait(poller, events, CONNECTIONS + 1, -1);
        long time = now(), ticks;
        if (time - progressed > TIMEOUT_MS * 1000000L) return fprintf(stderr, "paced: no response\n"), 1;
        for (int n = 0; n < count; n++) {
            struct connection *one = events[n].data.ptr;
            if (!one && read(timer, &ticks, sizeof ticks) < 0) fail("timer");
            int status = one ? receive(one) : 0;
            if (!status) continue;
            refused += status >= 300;
            latencies[done++] = time - one->due;
            idle[idle_count++] = one;
            progressed = time;
        }
        for (; sent < total && idle_count > 0; sent++) {
            long due = began + sent * 1000000000L / rate / TICK * TICK;
            if (due > time) break;
            struct connection *one = idle[--idle_count];
            one->due = due;
            send_request(one->socket, argv[5], paths[sent], argv[4], sent);
        }
    }
    long elapsed = now() - began;
    qsort(latencies, total, sizeof *latencies, ascending);
    printf("RESULT %ld %ld 0 %ld %ld %ld\n", total, elapsed / 1000, refused, latencies[total / 2] / 1000, latencies[total * 99 / 100] / 1000);
    return 0;
}
