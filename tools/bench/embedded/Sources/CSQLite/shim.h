#include <sqlite3.h>

// Swift does not see this GNU extension of unistd.h.
int syncfs(int descriptor);
