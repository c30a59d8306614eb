// For LD_PRELOAD: moves the wall clock of a process by the seconds that the symbolic link CLOCK_SHIFT points to.
// The seconds of the link CLOCK_SKIP pass as in a suspend of the machine: the time since boot and its timers advance too.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

// The dispatch library has one timer for each clock.
static int boot_timer = -1;

static long long seconds(const char *variable) {
    int saved = errno;
    char text[32] = {0};
    const char *link = getenv(variable);
    long long result = link && readlink(link, text, sizeof text - 1) > 0 ? atoll(text) : 0;
    errno = saved;
    return result;
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    int is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
    if (is_wall) time->tv_sec += seconds("CLOCK_SHIFT");
    if (is_wall || clock == CLOCK_BOOTTIME) time->tv_sec += seconds("CLOCK_SKIP");
    return result;
}

int timerfd_create(int clock, int flags) {
    int (*real)(int, int) = dlsym(RTLD_NEXT, "timerfd_create");
    int timer = real(clock, flags);
    if (clock == CLOCK_BOOTTIME) boot_timer = timer;
    return timer;
}

int timerfd_settime(int timer, int flags, const struct itimerspec *new, struct itimerspec *old) {
    static int (*real)(int, int, const struct itimerspec *, struct itimerspec *);
    if (!real) real = dlsym(RTLD_NEXT, "timerfd_settime");
    struct itimerspec unskipped = *new;
    if (timer == boot_timer && (flags & TFD_TIMER_ABSTIME) && new->it_value.tv_sec > 0) {
        long long deadline = new->it_value.tv_sec - seconds("CLOCK_SKIP");
        unskipped.it_value.tv_sec = deadline > 0 ? deadline : 1;
    }
    return real(timer, flags, &unskipped, old);
}
