#include <lmdb.h>

// The LMDB module reads pages and the lock file itself, and LMDB 1.0 changed the layout of its pages.
#if MDB_VERSION_MAJOR != 0 || MDB_VERSION_MINOR != 9
#error "weed needs LMDB 0.9: LMDB 1.0 and later have another file format. Install LMDB 0.9, and name it in PKG_CONFIG_PATH if needed."
#endif

// These forms of LMDB's searches return EIO for a page that the disk cannot read. They are in C, because
// the fault must not unwind a Swift frame. CPosix defines weed_read_mapped.
int weed_read_mapped(int (*body)(void *), void *context);

struct weed_search {
    MDB_txn *transaction;
    MDB_cursor *cursor;
    MDB_dbi table;
    MDB_val *key, *value;
    MDB_cursor_op operation;
    void *result;
};

static inline int weed_run_search(void *context) {
    struct weed_search *search = context;
    return search->cursor ? mdb_cursor_get(search->cursor, search->key, search->value, search->operation)
                          : mdb_get(search->transaction, search->table, search->key, search->value);
}

static inline int weed_mdb_get(MDB_txn *transaction, MDB_dbi table, MDB_val *key, MDB_val *value) {
    struct weed_search search = {.transaction = transaction, .table = table, .key = key, .value = value};
    return weed_read_mapped(weed_run_search, &search);
}

static inline int weed_mdb_cursor_get(MDB_cursor *cursor, MDB_val *key, MDB_val *value, MDB_cursor_op operation) {
    struct weed_search search = {.cursor = cursor, .key = key, .value = value, .operation = operation};
    return weed_read_mapped(weed_run_search, &search);
}

// The next two search for their table, if the transaction has not used it yet.
static inline int weed_run_stat(void *context) {
    struct weed_search *search = context;
    return mdb_stat(search->transaction, search->table, search->result);
}

static inline int weed_mdb_stat(MDB_txn *transaction, MDB_dbi table, MDB_stat *result) {
    struct weed_search search = {.transaction = transaction, .table = table, .result = result};
    return weed_read_mapped(weed_run_stat, &search);
}

static inline int weed_mdb_cursor_open(MDB_txn *transaction, MDB_dbi table, MDB_cursor **cursor) {
    // The search comes first, because a fault within mdb_cursor_open would leak the cursor.
    MDB_stat unused;
    int code = weed_mdb_stat(transaction, table, &unused);
    return code ? code : mdb_cursor_open(transaction, table, cursor);
}
