// For LD_PRELOAD: moves the wall clock of a process by the seconds that the symbolic link CLOCK_SHIFT points to.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time), saved = errno;
    char text[32] = {0};
    const char *link = getenv("CLOCK_SHIFT");
    int is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
    if (is_wall && link && readlink(link, text, sizeof text - 1) > 0) time->tv_sec += atoll(text);
    errno = saved;
    return result;
}
