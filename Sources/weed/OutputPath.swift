internal import ClusterClient
internal import Flags
internal import Glibc
internal import Model
internal import Platform

/// Keeps an output file that the user names from replacing the data of a server or a backup.
enum OutputPath {
    /// Throws if `path`, or the target of a symbolic link there, is reserved for stored data.
    ///
    /// The `.idx` file of `volume` is allowed.
    static func check(_ path: String, flag: String, indexOf volume: VolumeID? = nil)
        throws(UsageError)
    {
        guard !path.isEmpty else { return }
        let (directory, name) = split(path)
        let places = [resolve(directory).map { ($0, name) }, resolve(path).map(split)]
        for case (let directory, let name)? in places where isStored(name, in: directory) {
            if let volume, name.hasSuffix(".idx"),
                VolumeName(baseName: String(name.dropLast(4)))?.id == volume
            {
                continue
            }
            throw UsageError(
                "-\(flag)=\(path) is reserved for the data of a server or a backup: choose another path"
            )
        }
    }

    private static func isStored(_ name: String, in directory: String) -> Bool {
        var parent = ""
        for folder in PathText.components(directory) {
            if folder == "raft", StoreFiles.holdsMaster(parent) { return true }
            if folder == "generations", hasLockFile(parent) { return true }
            parent += "/" + folder
        }
        return isReserved(name) && (hasLockFile(directory) || StoreFiles.holdsData(directory))
    }

    private static func hasLockFile(_ directory: String) -> Bool {
        PosixDisk().exists(directory + "/volume.lock")
    }

    private static func isReserved(_ name: String) -> Bool {
        let pattern = try? Regex(
            #"(?s)(.*_)?\d+\.(dat|idx|vif|cp[cdx]|sdx|held|note|replica|ec\w+|(\d+\.)?lmdb.*"#
                + #"|(torn|displaced)-.*)|(volume|owner)\.lock|vol_dir\.uuid|volume-inventory"#
                + #"|missing-volumes|space\.reserve|cluster\.json|state\.pb|scrub\.progress"#
                + #"|copies\.(owed|underway)|security\.[a-z]+|.*\.incoming"#)
        return pattern.flatMap { name.wholeMatch(of: $0.matchingSemantics(.unicodeScalar)) } != nil
    }

    private static func split(_ path: String) -> (String, String) {
        let bytes = PathText.bytes(path)
        guard let slash = bytes.lastIndex(of: UInt8(ascii: "/")) else { return (".", path) }
        return (PathText.text(Array(bytes[...slash])), PathText.text(Array(bytes[(slash + 1)...])))
    }

    private static func resolve(_ path: String) -> String? {
        guard let resolved = unsafe realpath(PathText.path(path), nil) else { return nil }
        defer { unsafe free(resolved) }
        let bytes = unsafe Array(UnsafeRawBufferPointer(start: resolved, count: strlen(resolved)))
        return PathText.text(bytes)
    }
}
