#include "CRuntime.h"
#include <stdlib.h>

// The GNU C library raises its thresholds for mapping and for trimming when a mapped block is freed.
// `mallopt` would also stop them from rising further, and would override the user's tunables.
void weed_reuse_blocks(size_t bytes) {
    void *volatile block = malloc(bytes);
    free(block);
}
