import CLMDB

/// The LMDB library that this process has loaded, which need not be the one that it was built with.
package enum LinkedLibrary {
    /// Throws unless the library has the file format that this module's checks read.
    ///
    /// Another library would write files that the next start takes for corrupt.
    package static func check() throws(LMDBError) {
        var major = CInt(0)
        var minor = CInt(0)
        var patch = CInt(0)
        unsafe mdb_version(&major, &minor, &patch)
        guard (major, minor) == (MDB_VERSION_MAJOR, MDB_VERSION_MINOR) else {
            throw .unsupportedLibrary(version: "\(major).\(minor).\(patch)")
        }
    }
}
