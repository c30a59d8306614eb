/// An open data file, addressed by position.
///
/// Calls block and are thread-safe, but the caller must ensure that there is one writer at a time.
public protocol DiskFile: AnyObject, Sendable {
    /// The path at which the file was opened.
    var path: String { get }
    /// Returns the file's length in bytes.
    func length() throws(DiskError) -> UInt64
    /// Reads until the buffer is full or the file ends; returns the bytes read.
    func read(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int
    /// Reads from the page cache only; returns `nil` if the read would wait for the disk.
    func readCached(
        into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(DiskError) -> Int?
    /// Writes all bytes. On an error any part of them may have been written.
    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError)
    /// Writes `parts` consecutively, starting at `offset`.
    ///
    /// On an error any part of the bytes may have been written.
    func write(_ parts: [UnsafeRawBufferPointer], at offset: UInt64) throws(DiskError)
    /// Writes `parts` with direct I/O where supported; durability still requires ``sync()``.
    func writeUncached(
        _ parts: [UnsafeRawBufferPointer], at offset: UInt64, through buffer: DirectBuffer
    ) throws(DiskError)
    /// Opens the file again for direct writes, which must consist of whole, aligned pages.
    ///
    /// Returns `nil` if that is not possible. A ``sync()`` of this file covers those writes.
    func reopenDirect() -> (any DiskFile)?
    /// The file descriptor, for zero-copy sends; `nil` if the file has none.
    var systemDescriptor: CInt? { get }
    /// Returns whether the whole range is known to be in the page cache.
    func isCached(at offset: UInt64, length: UInt64) -> Bool
    /// Asks the system to drop the cached pages of a range that it believes to be on the disk.
    func dropCleanPages(in range: Range<UInt64>)
    /// Returns once everything written so far is on stable storage, the length included.
    func sync() throws(DiskError)
    /// Truncates the file.
    func truncate(to length: UInt64) throws(DiskError)
    /// Preallocates space without changing the length; throws if the disk is full.
    func reserve(at offset: UInt64, length: UInt64) throws(DiskError)
    /// Asks the system to begin writing a range back; best effort.
    func startWriteback(at offset: UInt64, length: UInt64)
    /// Copies bytes of another file of the same disk to this one.
    func copy(
        from source: any DiskFile, at sourceOffset: UInt64, to offset: UInt64, length: UInt64
    ) throws(DiskError)
}

extension DiskFile {
    /// Reads `count` bytes, or fewer if the file ends.
    package func bytes(at offset: UInt64, count: Int) throws(DiskError) -> [UInt8] {
        var failure: DiskError?
        let bytes = unsafe [UInt8](unsafeUninitializedCapacity: count) { buffer, length in
            let room = unsafe UnsafeMutableRawBufferPointer(start: buffer.baseAddress, count: count)
            do throws(DiskError) {
                length = try unsafe read(into: room, at: offset)
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        return bytes
    }

    /// Writes one part after the other.
    public func write(
        _ parts: [UnsafeRawBufferPointer], at offset: UInt64
    ) throws(DiskError) {
        var position = offset
        for index in unsafe parts.indices {
            let part = unsafe parts[index]
            try unsafe write(part.bytes, at: position)
            position += UInt64(part.count)
        }
    }

    /// Writes whole pages through ``reopenDirect()``, and the rest through the page cache.
    public func writeUncached(
        _ parts: [UnsafeRawBufferPointer], at offset: UInt64, through buffer: DirectBuffer
    ) throws(DiskError) {
        guard let writer = DirectWriter(self, through: buffer) else {
            return try unsafe write(parts, at: offset)
        }
        try unsafe writer.write(parts, at: offset)
    }

    /// Returns `nil` by default.
    public func reopenDirect() -> (any DiskFile)? { nil }

    /// Defaults to `nil`.
    public var systemDescriptor: CInt? { nil }

    /// Returns `false` by default.
    public func isCached(at offset: UInt64, length: UInt64) -> Bool { false }

    /// Does nothing by default.
    public func dropCleanPages(in range: Range<UInt64>) {}
}

/// The file system interface through which the engine accesses all data files.
public protocol Disk: Sendable {
    /// Opens a file.
    func open(_ path: String, _ mode: OpenMode) throws(DiskError) -> any DiskFile
    /// Creates an unnamed file in a directory, which is deleted when closed.
    func openNameless(in directory: String) throws(DiskError) -> any DiskFile
    /// Renames a file, replacing any file at `newPath`.
    func rename(_ path: String, to newPath: String) throws(DiskError)
    /// Removes a file if it exists.
    func remove(_ path: String) throws(DiskError)
    /// Makes creations, renames and removals in a directory durable.
    func syncDirectory(_ path: String) throws(DiskError)
    /// Names in a directory, sorted.
    func list(_ path: String) throws(DiskError) -> [String]
    /// Whether a path exists.
    func exists(_ path: String) -> Bool
    /// Total and available bytes of the file system that holds a path.
    func space(at path: String) throws(DiskError) -> (total: UInt64, available: UInt64)
    /// Returns the type name of the path's file system if it is a network file system.
    func networkFileSystem(at path: String) -> String?
    /// A number that paths on the same file system share; `nil` when it is not known.
    func fileSystemID(at path: String) -> UInt64?
    /// Whether the file system that holds a path is mounted read-only.
    func isReadOnly(at path: String) -> Bool
    /// How many more files the path's file system can hold; `nil` if it states no limit.
    func freeInodes(at path: String) -> UInt64?
}

/// How a file is opened.
public enum OpenMode: Sendable, Equatable {
    /// Opens an existing file read-only.
    case read
    /// Opens an existing file for reading and writing.
    case readWrite
    /// Creates a file, and fails if it exists.
    case create
    /// Creates a file, or truncates an existing one.
    case createOrTruncate
}

extension Disk {
    /// Returns `nil` by default.
    public func networkFileSystem(at path: String) -> String? { nil }

    /// Returns `nil` by default.
    public func fileSystemID(at path: String) -> UInt64? { nil }

    /// Returns `false` by default.
    public func isReadOnly(at path: String) -> Bool { false }

    /// Returns `nil` by default.
    public func freeInodes(at path: String) -> UInt64? { nil }

    /// Reads a whole file; throws if it is larger than `limit` bytes.
    public func readFile(_ path: String, limit: Int = 1 << 20) throws(DiskError) -> [UInt8] {
        let file = try open(path, .read)
        let length = try file.length()
        guard length <= UInt64(limit) else {
            throw DiskError(call: "read", path: path, code: DiskError.fileTooLarge)
        }
        return try file.bytes(at: 0, count: Int(length))
    }

    /// Replaces a small file atomically and durably, preserving its owner, mode and ACL.
    public func replaceFile(
        _ path: String, in directory: String, with bytes: [UInt8]
    ) throws(DiskError) {
        let temporary = path + ".tmp"
        let file = try open(temporary, .createOrTruncate)
        try unsafe file.write(bytes.span.bytes, at: 0)
        try FileOwner.copy(from: path, to: temporary)
        try file.sync()
        try rename(temporary, to: path)
        try syncDirectory(directory)
    }
}
