#include "CRuntime.h"

static char *const *arguments;

// The GNU C library calls constructors with the arguments of `main`.
__attribute__((constructor)) static void remember(int count, char **values, char **environment) {
    arguments = values;
}

char *const *weed_arguments(void) { return arguments; }
