// Swift Testing starts all tests at once unless it gets --no-parallel, and a package cannot set that
// default. The tests of servers wait for real timers, so they would time out in a plain `swift test`.
// This file restarts the test program with the flag, unless the caller chose --parallel.

#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

// The GNU C library passes the program's arguments to constructors.
__attribute__((constructor)) static void run_serially_by_default(int count, char **arguments) {
    _Bool is_swift_testing = 0;
    for (int index = 1; index < count; index++) {
        const char *word = arguments[index];
        if (strcmp(word, "--parallel") == 0 || strcmp(word, "--no-parallel") == 0) return;
        if (strcmp(word, "swift-testing") == 0) is_swift_testing = 1;
    }
    if (!is_swift_testing) return;
    char *serial[count + 2];
    memcpy(serial, arguments, count * sizeof *serial);
    serial[count] = "--no-parallel";
    serial[count + 1] = NULL;
    execv((const char *)getauxval(AT_EXECFN), serial);
}
