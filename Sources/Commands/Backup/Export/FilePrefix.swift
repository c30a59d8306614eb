import Platform

/// The beginning of a file, as a read-only file.
final class FilePrefix: DiskFile {
    private let file: any DiskFile
    private let end: UInt64

    init(_ file: any DiskFile, length: UInt64) throws(DiskError) {
        self.file = file
        end = min(length, try file.length())
    }

    var path: String { file.path }

    func length() throws(DiskError) -> UInt64 { end }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(DiskError)
        -> Int
    {
        let count = Int(min(UInt64(buffer.count), end - min(end, offset)))
        return try unsafe file.read(
            into: UnsafeMutableRawBufferPointer(rebasing: buffer[..<count]), at: offset)
    }

    func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Int? { nil }

    private var refusal: DiskError {
        DiskError(call: "write", path: path, code: DiskError.badDescriptor)
    }

    func write(_ bytes: RawSpan, at offset: UInt64) throws(DiskError) { throw refusal }
    func sync() throws(DiskError) { throw refusal }
    func truncate(to length: UInt64) throws(DiskError) { throw refusal }
    func reserve(at offset: UInt64, length: UInt64) throws(DiskError) { throw refusal }
    func startWriteback(at offset: UInt64, length: UInt64) {}
    func copy(from: any DiskFile, at: UInt64, to: UInt64, length: UInt64) throws(DiskError) {
        throw refusal
    }
}
