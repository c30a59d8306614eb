import CLMDB
import Glibc
import Synchronization

extension Environment {
    /// Returns the sizes and reader counts of the environment.
    public func statistics() throws(LMDBError) -> EnvironmentStatistics {
        var info = unsafe MDB_envinfo()
        var pages = MDB_stat()
        try unsafe withHandle { raw throws(LMDBError) in
            try check(unsafe mdb_env_info(raw, &info), "mdb_env_info")
            try check(unsafe mdb_env_stat(raw, &pages), "mdb_env_stat")
        }
        let pageSize = Int(pages.ms_psize)
        return unsafe EnvironmentStatistics(
            pageSize: pageSize, mapSize: info.me_mapsize,
            usedBytes: (info.me_last_pgno + 1) * pageSize, lastTransaction: info.me_last_txnid,
            readers: Int(info.me_numreaders), maxReaders: Int(info.me_maxreaders))
    }

    /// Returns the entry and page counts of a table.
    public func statistics(of table: Table) throws(LMDBError) -> TableStatistics {
        try read { txn throws(LMDBError) in try txn.statistics(of: table) }
    }

    /// Writes a consistent, durable copy to a new file, by default without free pages.
    ///
    /// Writes may continue during the copy. Throws `.io` with `EEXIST` if the file exists. A failed
    /// copy is removed.
    public func copy(to destination: String, compacting: Bool = true) throws(LMDBError) {
        let flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC
        let descriptor = unsafe open(destination, flags, 0o644)
        guard descriptor >= 0 else { throw LMDBError(code: errno, call: "open", path: destination) }
        defer { Glibc.close(descriptor) }
        do throws(LMDBError) {
            let flags = compacting ? UInt32(MDB_CP_COMPACT) : 0
            try unsafe withHandle { raw throws(LMDBError) in
                try check(unsafe mdb_env_copyfd2(raw, descriptor, flags), "mdb_env_copyfd2")
            }
            guard fsync(descriptor) == 0 else {
                throw LMDBError(code: errno, call: "fsync", path: destination)
            }
            try Registry.syncDirectory(of: destination)
        } catch {
            unsafe unlink(destination)
            throw error
        }
    }
}
