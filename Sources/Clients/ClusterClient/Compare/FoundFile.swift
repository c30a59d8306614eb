package import Model
import Platform

/// The state of a file on one side of a comparison.
package enum FoundFile: Sendable, Equatable {
    /// The file does not exist or was deleted.
    case missing
    /// The file exists; empty files compare equal regardless of their cookies.
    case there(cookie: UInt32, checksum: UInt32, size: UInt32)
    /// The file cannot be read, for the given reason.
    case unreadable(String)
    /// The server or its volume is no longer available.
    case unreachable(String)

    /// Converts a listing entry, where `nil` means a missing file.
    package init(_ entry: FileListing.Entry?) {
        self =
            entry.map {
                .there(cookie: $0.cookie, checksum: $0.checksum, size: $0.size)
            } ?? .missing
    }

    /// Returns whether both files are equal or both are missing; errors are never equal.
    package static func == (one: FoundFile, other: FoundFile) -> Bool {
        switch (one, other) {
        case (.missing, .missing): true
        case (.there(let cookie, let checksum, let size), .there(let others, let sum, let length)):
            switch (
                RecordChecksum.isEmptyFile(size: size, checksum: checksum),
                RecordChecksum.isEmptyFile(size: length, checksum: sum)
            ) {
            case (true, true): true
            case (false, false): cookie == others && RecordChecksum.isSame(checksum, sum)
            default: false
            }
        default: false
        }
    }

    /// Describes how a file differs between the two sides.
    package static func difference(
        _ volume: VolumeName, _ key: NeedleKey, _ left: (name: String, file: FoundFile),
        _ right: (name: String, file: FoundFile)
    ) -> String {
        let sides = [left, right]
        var cookie: UInt32 = 0
        for case .there(let found, _, _) in sides.map(\.file) { cookie = found }
        let id = "\(FileID(volume: volume.id, key: key, cookie: cookie))"
        for side in sides {
            if case .unreadable(let why) = side.file {
                return "\(id) cannot be read on \(side.name): \(why)"
            }
        }
        if let side = sides.first(where: { $0.file == .missing }) {
            return "\(id) is not on \(side.name)"
        }
        let facts = sides.map { side in
            guard case .there(let cookie, let checksum, let size) = side.file else { return "" }
            return
                "checksum \(hex(checksum)), cookie \(hex(cookie)) and size "
                + "\(size) on \(side.name)"
        }
        return "\(id) differs: \(facts.joined(separator: "; "))"
    }

    private static func hex(_ number: UInt32) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 8 - digits.count) + digits
    }
}
