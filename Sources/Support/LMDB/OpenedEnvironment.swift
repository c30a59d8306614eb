import CLMDB
import Glibc

/// Owns an `MDB_env` during setup, and closes it unless ``release()`` is called.
@safe final class OpenedEnvironment {
    private static let maxTables = 64
    private let raw: OpaquePointer
    private var isReleased = false
    private let path: String
    private let options: Environment.Options
    private let isWritable: Bool
    private var syncDetector: SyncFailureDetector?
    private var lockFile: LockFile?

    var handle: EnvironmentHandle { unsafe EnvironmentHandle(raw: raw) }

    /// Opens the LMDB file at `path`, and returns the environment and the handles of its tables.
    ///
    /// With `rests`, the file is opened read-only and without LMDB's locks. If a table is missing,
    /// `rests` is ignored so that the table can be created.
    static func open(
        _ path: String, _ options: Environment.Options, rests: Bool
    ) throws(LMDBError) -> (OpenedEnvironment, [UInt32]) {
        if options.role == .owner {
            removeCopy(of: path)
            // Sync the directory, because a previous process may have been killed after it replaced
            // the file with a copy (see `detached`), but before it synced the renames.
            if !options.restsBetweenWrites { try Registry.syncDirectory(of: path) }
        }
        if rests {
            let opened = try OpenedEnvironment(path: path, options: options, isResting: true)
            do throws(LMDBError) {
                return (opened, try opened.openTables())
            } catch {
                guard case .notFound = error else { throw error }
            }
        }
        let opened = try shared(path, options)
        return (opened, try opened.openTables())
    }

    /// Opens only the environment, not its tables.
    ///
    /// With `isResting`, the file is opened read-only and without LMDB's locks.
    init(
        path: String, options: Environment.Options, isResting: Bool = false
    ) throws(LMDBError) {
        var made: OpaquePointer?
        try Self.check(unsafe mdb_env_create(&made), "mdb_env_create", path)
        guard let made = unsafe made else {
            throw LMDBError(code: ENOMEM, call: "mdb_env_create", path: path)
        }
        unsafe raw = made
        self.path = path
        self.options = options
        isWritable = !options.readOnly && !isResting
        guard options.tables.count <= Self.maxTables else {
            throw .dbsFull(.init(call: "mdb_env_set_maxdbs", path: path))
        }
        let mapSize = max(options.mapSize, 64 << 10)
        try check(unsafe mdb_env_set_mapsize(raw, mapSize), "mdb_env_set_mapsize")
        try check(
            unsafe mdb_env_set_maxreaders(raw, UInt32(clamping: max(options.maxReaders, 1))),
            "mdb_env_set_maxreaders")
        if !options.tables.isEmpty {
            try check(
                unsafe mdb_env_set_maxdbs(raw, UInt32(options.tables.count)), "mdb_env_set_maxdbs")
        }
        var flags = UInt32(MDB_NOSUBDIR | MDB_NOTLS)
        if !isWritable { flags |= UInt32(MDB_RDONLY) }
        if isResting { flags |= UInt32(MDB_NOLOCK) }
        if options.randomAccess { flags |= UInt32(MDB_NORDAHEAD) }
        if options.role != .peer, !isResting {
            lockFile = try LockFile(of: path, options: options)
        } else if isWritable {
            try reserveLockFile()
        }
        try check(unsafe mdb_env_open(raw, path, flags, 0o644), "mdb_env_open")
        if isWritable { syncDetector = try SyncFailureDetector(path: path) }
        // LMDB sets O_CLOEXEC on its other two descriptors, but not on the main one.
        _ = fcntl(try descriptor(), F_SETFD, FD_CLOEXEC)
    }

    deinit { if !isReleased { unsafe mdb_env_close(raw) } }

    /// Transfers ownership of the handle to the caller.
    func release() -> Opening {
        isReleased = true
        lockFile?.adopt(handle)
        lockFile = nil
        var opening = Opening(handle: handle, isWritable: isWritable, syncDetector: syncDetector)
        opening.trees = MappedTrees(handle, options)
        return opening
    }

    private func reserveLockFile() throws(LMDBError) {
        let path = path + "-lock"
        let descriptor = unsafe Glibc.open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
        guard descriptor >= 0 else { throw LMDBError(code: errno, call: "open", path: path) }
        defer { close(descriptor) }
        try LockFile.reserve(descriptor, readers: options.maxReaders, path: path)
    }

    func mapBytes() throws(LMDBError) -> Int {
        var info = unsafe MDB_envinfo()
        try check(unsafe mdb_env_info(raw, &info), "mdb_env_info")
        return unsafe info.me_mapsize
    }

    /// Syncs a newly created file and its directory, which LMDB does not do.
    func syncNewFile() throws(LMDBError) {
        guard fsync(try descriptor()) == 0 else {
            throw LMDBError(code: errno, call: "fsync", path: path)
        }
        try Registry.syncDirectory(of: path)
    }

    /// Opens all tables, and creates missing ones in one durable transaction.
    func openTables() throws(LMDBError) -> [UInt32] {
        do throws(LMDBError) {
            return try openTables(transaction: MDB_RDONLY, table: 0)
        } catch {
            guard case .notFound = error, isWritable else { throw error }
            return try openTables(transaction: 0, table: MDB_CREATE)
        }
    }

    private func openTables(transaction: CInt, table: CInt) throws(LMDBError) -> [UInt32] {
        var begun: OpaquePointer?
        var code = unsafe mdb_txn_begin(raw, nil, UInt32(transaction), &begun)
        if code == MDB_MAP_RESIZED {
            // Another process has grown the file beyond this map.
            try check(unsafe mdb_env_set_mapsize(raw, 0), "mdb_env_set_mapsize")
            code = unsafe mdb_txn_begin(raw, nil, UInt32(transaction), &begun)
        }
        try check(code, "mdb_txn_begin")
        guard let txn = unsafe begun else {
            throw LMDBError(code: ENOMEM, call: "mdb_txn_begin", path: path)
        }
        var dbis: [UInt32] = []
        do throws(LMDBError) {
            if options.tables.isEmpty {
                // Opening the main table initializes its key comparator.
                var dbi: MDB_dbi = 0
                try check(unsafe mdb_dbi_open(txn, nil, 0, &dbi), "mdb_dbi_open")
            }
            for name in options.tables {
                var dbi: MDB_dbi = 0
                try check(unsafe mdb_dbi_open(txn, name, UInt32(table), &dbi), "mdb_dbi_open")
                dbis.append(dbi)
            }
        } catch {
            unsafe mdb_txn_abort(txn)
            throw error
        }
        // Table handles stay valid only if the transaction commits, even a read-only one.
        try check(unsafe mdb_txn_commit(txn), "mdb_txn_commit")
        return dbis
    }

    private func descriptor() throws(LMDBError) -> CInt {
        var descriptor: mdb_filehandle_t = -1
        try check(unsafe mdb_env_get_fd(raw, &descriptor), "mdb_env_get_fd")
        return descriptor
    }

    private func check(_ code: CInt, _ call: String) throws(LMDBError) {
        try Self.check(code, call, path)
    }

    private static func check(_ code: CInt, _ call: String, _ path: String) throws(LMDBError) {
        guard code == 0 else { throw LMDBError(code: code, call: call, path: path) }
    }
}
