import Bytes
package import ClusterClient
import Glibc
import Platform

/// Exports files as a tar archive in GNU format, which allows file names of any length and
/// encoding.
package final class TarTarget: ExportTarget {
    private static let block = 512
    /// The size of the write buffer in bytes.
    private static let capacity = 256 << 10

    private let path: String
    private let descriptor: CInt
    /// The temporary file of the archive and its final location; `nil` for a pipe or device.
    private let pending: (file: PendingFile, directory: String, name: String)?
    private let names: NameSet
    private var buffer: [UInt8] = []

    /// Opens the archive at `path`, or standard output for `-`.
    package init(_ path: String) throws(ClientFailure) {
        names = try NameSet()
        self.path = path == "-" ? "to standard output" : path
        var status = stat()
        let exists = unsafe stat(PathText.path(path), &status) == 0
        if path == "-" || (exists && status.st_mode & S_IFMT != S_IFREG) {
            pending = nil
            descriptor =
                path == "-"
                ? dup(STDOUT_FILENO) : unsafe open(PathText.path(path), O_WRONLY | O_CLOEXEC)
        } else {
            let (directory, name) = TarTarget.place(of: path)
            let file: PendingFile
            do {
                file = try PendingFile(in: directory)
            } catch {
                throw ClientFailure(writing: path, code: error.code)
            }
            file.keepPermissions(of: "\(directory)/\(name)")
            pending = (file, directory, name)
            descriptor = dup(file.descriptor)
        }
        guard descriptor >= 0 else { throw ClientFailure(writing: self.path, code: errno) }
    }

    deinit { close(descriptor) }

    /// Splits `path` into its directory and file name, after resolving symbolic links.
    private static func place(of path: String) -> (directory: String, name: String) {
        var bytes = PathText.bytes(path)
        if let resolved = unsafe realpath(PathText.path(path), nil) {
            bytes = unsafe Array(UnsafeRawBufferPointer(start: resolved, count: strlen(resolved)))
            unsafe free(resolved)
        }
        let start = bytes.lastIndex(of: UInt8(ascii: "/")).map { $0 + 1 } ?? 0
        return (
            start == 0 ? "." : PathText.text(Array(bytes[..<start])),
            PathText.text(Array(bytes[start...]))
        )
    }

    package func add(_ content: ExportContent, at path: ExportPath, modified: UInt64?) throws
        -> ExportAttempt
    {
        guard try names.claim(path) else { return .taken }
        let name = path.bytes
        if name.count > 100 {
            let size = UInt64(name.count + 1)
            buffer += TarTarget.header(Array("././@LongLink".utf8), type: "L", size: size, time: 0)
            buffer += name + [0] + TarTarget.padding(size)
        }
        buffer += TarTarget.header(name, type: "0", size: content.length, time: modified ?? 0)
        do {
            try content.produce { piece in
                buffer += piece.readableBytesView
                if buffer.count >= TarTarget.capacity { try flush() }
            }
        } catch {
            // The header already states the full length, so the archive cannot be continued.
            throw error as? ClientFailure ?? ClientFailure("the archive is incomplete: \(error)")
        }
        buffer += TarTarget.padding(content.length)
        if buffer.count >= TarTarget.capacity { try flush() }
        return .saved
    }

    /// Completes the archive.
    ///
    /// If some volumes were not exported, an existing archive is kept, and the new one gets the
    /// suffix `.partial`.
    package func finish(_ coverage: ExportCoverage) throws -> String? {
        buffer += [UInt8](repeating: 0, count: 2 * TarTarget.block)
        try flush()
        guard let (file, directory, name) = pending else { return nil }
        guard coverage != .nothing else { return "\(path) was not written" }
        let isKept = coverage == .someVolumes && PosixDisk().exists("\(directory)/\(name)")
        guard fsync(descriptor) == 0 else { throw ClientFailure(writing: path, code: errno) }
        do {
            try file.publish(as: PathText.bytes(isKept ? name + ".partial" : name))
        } catch {
            throw ClientFailure(writing: path, code: error.code)
        }
        // Ignore errors, because a directory without read permission cannot be synced.
        try? PosixDisk().syncDirectory(directory)
        return isKept
            ? "the earlier \(path) is kept, and this archive is \(name).partial beside it" : nil
    }

    private func flush() throws(ClientFailure) {
        if let code = Descriptor.writeAll(buffer, to: descriptor) {
            throw ClientFailure(writing: path, code: code)
        }
        buffer.removeAll(keepingCapacity: true)
    }

    private static func padding(_ size: UInt64) -> [UInt8] {
        [UInt8](repeating: 0, count: (block - Int(size % UInt64(block))) % block)
    }

    static func header(_ name: [UInt8], type: Unicode.Scalar, size: UInt64, time: UInt64) -> [UInt8]
    {
        var header = [UInt8](repeating: 0, count: block)
        func put(_ bytes: [UInt8], at offset: Int) {
            header.replaceSubrange(offset..<offset + bytes.count, with: bytes)
        }
        put(Array(name.prefix(100)), at: 0)
        put(number(0o644, width: 8), at: 100)
        put(number(UInt64(getuid()), width: 8), at: 108)
        put(number(UInt64(getgid()), width: 8), at: 116)
        put(number(size, width: 12), at: 124)
        put(number(time, width: 12), at: 136)
        // The checksum is computed with its own field set to spaces.
        put([UInt8](repeating: 0x20, count: 8), at: 148)
        put([UInt8(ascii: type)], at: 156)
        put(Array("ustar  ".utf8), at: 257)
        put(number(header.reduce(0) { $0 + UInt64($1) }, width: 7), at: 148)
        return header
    }

    /// Encodes a number as NUL-terminated octal digits, or in base 256 if those do not fit.
    private static func number(_ value: UInt64, width: Int) -> [UInt8] {
        let digits = Array(String(value, radix: 8).utf8)
        guard digits.count >= width else {
            return [UInt8](repeating: 0x30, count: width - 1 - digits.count) + digits + [0]
        }
        let shifts = stride(from: 8 * (width - 2), through: 0, by: -8)
        return [0x80] + shifts.map { UInt8(truncatingIfNeeded: value >> $0) }
    }
}
