import ClusterClient
package import Flags
import Glibc
package import Model
import Platform

/// Checks an output path that the user names, without writing to it.
package enum OutputPath {
    /// Throws if `path`, or the target of a symbolic link there, is reserved for stored data.
    ///
    /// The `.idx` file of `volume` is allowed.
    package static func check(_ path: String, flag: String, indexOf volume: VolumeID? = nil)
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

    /// Throws if no file could be written at `path`, whose directory must exist.
    package static func checkWritable(file path: String) throws(CommandFailure) {
        var status = stat()
        let exists = unsafe stat(PathText.path(path), &status) == 0
        guard exists, status.st_mode & S_IFMT != S_IFREG else {
            return try checkAccess(split(path).0)
        }
        guard status.st_mode & S_IFMT != S_IFDIR else {
            throw CommandFailure("\(path) is a directory")
        }
        try checkAccess(path)
    }

    /// Throws if `directory` is not writable, or could not be created with its parents.
    package static func checkWritable(directory: String) throws(CommandFailure) {
        var existing = directory.utf8.first == UInt8(ascii: "/") ? "/" : "./"
        for name in PathText.components(directory) {
            guard PosixDisk().exists(existing + name) else { break }
            existing += name + "/"
        }
        try checkAccess(existing)
    }

    /// Replaces a file atomically, so that no reader sees a part of it.
    ///
    /// A link is followed, and a pipe or device is written to, because replacing those would break
    /// whatever else uses them.
    package static func write(_ text: String, to path: String, flag: String) throws(CommandFailure)
    {
        var status = stat()
        let isSpecial =
            unsafe stat(PathText.path(path), &status) == 0
            ? status.st_mode & S_IFMT != S_IFREG : lstat(PathText.path(path), &status) == 0
        do throws(DiskError) {
            guard isSpecial else {
                let file = resolve(path) ?? path
                return try PosixDisk().replaceFile(file, in: split(file).0, with: Array(text.utf8))
            }
            // A pipe without a reader would block the open.
            let flags = O_WRONLY | O_CREAT | O_NONBLOCK | O_CLOEXEC
            let descriptor = unsafe open(PathText.path(path), flags, 0o666)
            guard descriptor >= 0 else { throw DiskError(call: "open", path: path, code: errno) }
            defer { close(descriptor) }
            if let code = Descriptor.writeAll(Array(text.utf8), to: descriptor) {
                throw DiskError(call: "write", path: path, code: code)
            }
        } catch {
            throw CommandFailure("cannot write -\(flag): \(error)")
        }
    }

    private static func checkAccess(_ path: String) throws(CommandFailure) {
        guard unsafe access(PathText.path(path), W_OK) != 0 else { return }
        let reason = unsafe String(cString: strerror(errno))
        throw CommandFailure("cannot write to \(path): \(reason)")
    }

    private static func isStored(_ name: String, in directory: String) -> Bool {
        var parent = ""
        for folder in PathText.components(directory) {
            if folder == "raft", StoreFiles.holdsMaster(parent) { return true }
            if folder == "generations", hasLockFile(parent) { return true }
            parent += "/" + folder
        }
        return StoreFiles.isReserved(name)
            && (hasLockFile(directory) || StoreFiles.holdsData(directory))
    }

    private static func hasLockFile(_ directory: String) -> Bool {
        PosixDisk().exists(directory + "/volume.lock")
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
