import Model
import Platform

/// The largest volume id recorded in the files of a SeaweedFS master.
///
/// Both Raft implementations of SeaweedFS store the id as JSON text in their logs and snapshots;
/// one snapshot format wraps it in Base64. The files are scanned instead of parsed, which also
/// works if they are damaged or truncated.
struct SeaweedFSMasterState: Sendable, Hashable {
    /// The directory in which the state was found.
    var directory: String
    /// The largest volume id; `nil` if no file contains one.
    var largest: VolumeID?
    /// The errors for files that could not be read.
    var problems: [String] = []

    /// Returns whether a SeaweedFS master has used `directory`, without reading any file.
    static func isThere(in directory: String) -> Bool {
        portDirectories(in: directory).contains {
            (try? PosixDisk().list($0))?.isEmpty == false
        }
    }

    /// Returns the subdirectories that SeaweedFS creates per port, such as `m9333`.
    private static func portDirectories(in directory: String) -> [String] {
        ((try? PosixDisk().list(directory, prefix: "m")) ?? [])
            .filter { UInt16($0.dropFirst()) != nil }.map { "\(directory)/\($0)" }
    }

    /// Scans `directory` and its per-port subdirectories; `nil` if they hold no SeaweedFS state.
    static func find(in directory: String) -> SeaweedFSMasterState? {
        let found =
            [look(in: directory, isOwn: false)]
            + portDirectories(in: directory).map { look(in: $0, isOwn: true) }
        return found.compactMap(\.self).reduce(nil) { whole, next in
            guard var whole else { return next }
            if (next.largest ?? 0) > (whole.largest ?? 0) { whole.directory = next.directory }
            whole.largest = [whole.largest, next.largest].compactMap(\.self).max()
            whole.problems += next.problems
            return whole
        }
    }

    /// Scans one directory, and returns `nil` if it holds no SeaweedFS state.
    ///
    /// `isOwn` means that SeaweedFS created the directory. In any other directory, a file such as
    /// `log` may be unrelated, so it counts as state only if it contains a volume id.
    private static func look(in directory: String, isOwn: Bool) -> SeaweedFSMasterState? {
        let disk = PosixDisk()
        func files(in folder: String) -> [String] {
            ((try? disk.list("\(directory)/\(folder)")) ?? []).map { "\(folder)/\($0)" }
        }
        let logs = ["log", "logs.dat", "raft.db"].filter { disk.exists("\(directory)/\($0)") }
        let snapshots =
            files(in: "snapshot")
            + files(in: "snapshots").map { "\($0)/state.bin" }
            .filter { disk.exists("\(directory)/\($0)") }
        var state = SeaweedFSMasterState(directory: directory)
        for name in logs + snapshots {
            do throws(DiskError) {
                let found = try largest(in: disk.open("\(directory)/\(name)", .read))
                state.largest = [state.largest, found].compactMap(\.self).max()
            } catch {
                state.problems.append("\(error)")
            }
        }
        let isThere = isOwn && !(logs + snapshots).isEmpty
        return isThere || state.largest != nil ? state : nil
    }

    private static let fieldPrefix = Array(#""maxVolumeId":"#.utf8)
    /// `{"maxVolumeId":` in Base64; the text has 15 bytes, so the id starts a new Base64 group.
    private static let base64Marker = Array("eyJtYXhWb2x1bWVJZCI6".utf8)
    /// The number of bytes per read.
    private static let portion = 1 << 20
    /// The overlap between reads, enough for the marker and the longest id in Base64.
    private static let overlap = 40

    private static func largest(in file: any DiskFile) throws(DiskError) -> VolumeID? {
        var found: VolumeID?
        var offset: UInt64 = 0
        var bytes = [UInt8](repeating: 0, count: portion)
        while true {
            var count = 0
            try unsafe bytes.withUnsafeMutableBufferPointer { (buffer) throws(DiskError) in
                count = try unsafe file.read(
                    into: UnsafeMutableRawBufferPointer(buffer), at: offset)
            }
            found = [found, largest(in: bytes[..<count])].compactMap(\.self).max()
            guard count == portion else { return found }
            offset += UInt64(portion - overlap)
        }
    }

    /// Returns the largest volume id found in `bytes`.
    static func largest(in bytes: ArraySlice<UInt8>) -> VolumeID? {
        var found: VolumeID?
        for start in bytes.indices
        where bytes[start] == fieldPrefix[0] || bytes[start] == base64Marker[0] {
            let rest = bytes[start...]
            let number: VolumeID?
            if rest.starts(with: fieldPrefix) {
                number = decimal(rest.dropFirst(fieldPrefix.count))
            } else if rest.starts(with: base64Marker) {
                let packed = rest.dropFirst(base64Marker.count).prefix(overlap - base64Marker.count)
                number = decimal(unpacked(packed)[...])
            } else {
                continue
            }
            found = [found, number].compactMap(\.self).max()
        }
        return found
    }

    private static func decimal(_ bytes: ArraySlice<UInt8>) -> VolumeID? {
        let digits = bytes.prefix { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) }
        return VolumeID(String(decoding: digits, as: UTF8.self)).flatMap { $0 < .max ? $0 : nil }
    }

    /// Decodes Base64 up to the first byte outside its alphabet.
    private static func unpacked(_ text: ArraySlice<UInt8>) -> [UInt8] {
        let alphabet = Array(
            "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
        var bits = UInt32(0)
        var count = 0
        var bytes = [UInt8]()
        for character in text {
            guard let value = alphabet.firstIndex(of: character) else { break }
            bits = bits << 6 | UInt32(value)
            count += 6
            guard count >= 8 else { continue }
            count -= 8
            bytes.append(UInt8(truncatingIfNeeded: bits >> UInt32(count)))
        }
        return bytes
    }
}
