package import Model
internal import Needles

/// What one side says of a file.
package enum FoundFile: Sendable, Equatable {
    /// It is not there, or deleted.
    case missing
    /// It is there; a size of 0 is an empty file, of which nothing else counts.
    case there(cookie: UInt32, checksum: UInt32, size: UInt32)
    /// It cannot be read, and why.
    case unreadable(String)
    /// The side does not answer any more.
    case unreachable(String)

    /// What a list says.
    package init(_ entry: FileListing.Entry?) {
        self =
            entry.map {
                .there(cookie: $0.cookie, checksum: $0.checksum, size: $0.size)
            } ?? .missing
    }

    /// Whether both are the same file, or none.
    package static func == (one: FoundFile, other: FoundFile) -> Bool {
        switch (one, other) {
        case (.missing, .missing): true
        case (.there(let cookie, let checksum, let size), .there(let others, let sum, let length)):
            switch (
                VolumeContents.isEmptyFile(size: size, checksum: checksum),
                VolumeContents.isEmptyFile(size: length, checksum: sum)
            ) {
            case (true, true): true
            case (false, false): cookie == others && VolumeContents.isSame(checksum, sum)
            default: false
            }
        default: false
        }
    }

    /// What to say of a file that is not the same on both sides.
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
