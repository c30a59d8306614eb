#include <lmdb.h>

// The LMDB module reads pages and the lock file itself, and LMDB 1.0 changed the layout of its pages.
#if MDB_VERSION_MAJOR != 0 || MDB_VERSION_MINOR != 9
#error "weed needs LMDB 0.9: LMDB 1.0 and later have another file format. Install LMDB 0.9, and name it in PKG_CONFIG_PATH if needed."
#endif
