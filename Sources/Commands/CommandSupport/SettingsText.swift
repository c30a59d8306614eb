package import Platform
import Locks

/// Reads settings files, which may be pipes or other files that report no length.
package enum SettingsText {
    /// The usual maximum file size in bytes.
    package static let limit = 1 << 20

    /// The cached contents of pipes, which can be read only once and would be empty on a reload.
    private static let pipes = Mutex<[String: String]>([:])

    /// The whole text of a file.
    package static func read(_ path: String, limit: Int = limit) throws(DiskError) -> String {
        if let text = pipes.withLock({ $0[path] }) { return text }
        let (bytes, isRegular) = try StreamedFile.read(path, limit: limit)
        let text = decode(bytes)
        if !isRegular { pipes.withLock { $0[path] = text } }
        return text
    }

    /// Decodes UTF-8, or UTF-16 with a byte order mark, as written by Windows PowerShell.
    static func decode(_ bytes: [UInt8]) -> String {
        let isLittleEndian = bytes.starts(with: [0xFF, 0xFE])
        guard isLittleEndian || bytes.starts(with: [0xFE, 0xFF]) else {
            return String(decoding: bytes, as: UTF8.self)
        }
        let units = stride(from: 2, to: bytes.count - 1, by: 2).map { index -> UInt16 in
            let unit = UInt16(bytes[index]) << 8 | UInt16(bytes[index + 1])
            return isLittleEndian ? unit.byteSwapped : unit
        }
        return String(decoding: units, as: UTF16.self)
    }
}
