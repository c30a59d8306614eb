internal import Bytes
internal import ClusterClient
internal import Glibc
internal import Platform

/// Exports regular files as a tar archive in GNU format, whose names are bytes of any length.
final class TarTarget: ExportTarget {
    private static let block = 512
    /// Bytes that are gathered before they are written.
    private static let capacity = 256 << 10

    private let path: String
    private let descriptor: CInt
    /// Where the archive grows until it is complete; `nil` for a pipe or device.
    private var temporary: String?
    private let names: NameSet
    private var buffer: [UInt8] = []

    /// `-` is standard output.
    init(_ path: String) throws(CommandFailure) {
        names = try NameSet()
        var status = stat()
        if path == "-" {
            self.path = "to standard output"
            descriptor = dup(STDOUT_FILENO)
        } else if unsafe lstat(PathText.path(path), &status) == 0,
            status.st_mode & S_IFMT != S_IFREG
        {
            self.path = path
            unsafe descriptor = open(PathText.path(path), O_WRONLY | O_TRUNC | O_CLOEXEC)
        } else {
            self.path = path
            let partial = "\(path).\(getpid()).tmp"
            let flags = O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC
            let created = unsafe open(PathText.path(partial), flags, 0o666)
            descriptor = created
            if created >= 0 { temporary = partial }
        }
        guard descriptor >= 0 else { throw CommandFailure(writing: self.path, code: errno) }
    }

    deinit {
        close(descriptor)
        if let temporary { unsafe unlink(PathText.path(temporary)) }
    }

    func add(_ content: ExportContent, at path: ExportPath, modified: UInt64?) throws -> Bool {
        guard try names.claim(path) else { return false }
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
            // the header has promised the whole file
            throw error as? CommandFailure ?? CommandFailure("the archive is incomplete: \(error)")
        }
        buffer += TarTarget.padding(content.length)
        if buffer.count >= TarTarget.capacity { try flush() }
        return true
    }

    func finish() throws(CommandFailure) {
        buffer += [UInt8](repeating: 0, count: 2 * TarTarget.block)
        try flush()
        guard let temporary else { return }
        guard fsync(descriptor) == 0,
            unsafe rename(PathText.path(temporary), PathText.path(path)) == 0
        else { throw CommandFailure(writing: path, code: errno) }
        self.temporary = nil
    }

    private func flush() throws(CommandFailure) {
        if let code = Terminal.write(buffer, to: descriptor) {
            throw CommandFailure(writing: path, code: code)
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
        // the checksum counts its own field as blanks
        put([UInt8](repeating: 0x20, count: 8), at: 148)
        put([UInt8(ascii: type)], at: 156)
        put(Array("ustar  ".utf8), at: 257)
        put(number(header.reduce(0) { $0 + UInt64($1) }, width: 7), at: 148)
        return header
    }

    /// Octal digits and a zero byte; a number too large for that in base 256.
    private static func number(_ value: UInt64, width: Int) -> [UInt8] {
        let digits = Array(String(value, radix: 8).utf8)
        guard digits.count >= width else {
            return [UInt8](repeating: 0x30, count: width - 1 - digits.count) + digits + [0]
        }
        let shifts = stride(from: 8 * (width - 2), through: 0, by: -8)
        return [0x80] + shifts.map { UInt8(truncatingIfNeeded: value >> $0) }
    }
}
