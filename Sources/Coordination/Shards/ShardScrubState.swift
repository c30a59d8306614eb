import Erasure

/// A directory's `shards.progress` file, which keeps scrub times and known damage across restarts.
///
/// The format is in `docs/internals/format.md`. A shard without a valid line is scrubbed soon.
package struct ShardScrubState: Equatable {
    static let fileName = "shards.progress"
    static let sizeLimit = 256 << 20

    struct Entry: Equatable {
        var checkedAt: UInt64
        var isDamaged: Bool
    }

    private(set) var entries: [ShardName: Entry] = [:]

    init(_ copies: [ShardCopy]) {
        for copy in copies {
            entries[copy.name] = Entry(checkedAt: copy.checkedAt, isDamaged: copy.isDamaged)
        }
    }

    /// Parses ``bytes``, and skips invalid lines.
    package init(parsing bytes: [UInt8]) {
        for line in bytes.split(separator: UInt8(ascii: "\n")) {
            let fields = line.split(
                separator: UInt8(ascii: " "), maxSplits: 2, omittingEmptySubsequences: false
            ).map { String(decoding: $0, as: UTF8.self) }
            guard fields.count == 3, let time = UInt64(fields[0]),
                ["intact", "damaged"].contains(fields[1]), let name = ShardName(fileName: fields[2])
            else { continue }
            entries[name] = Entry(checkedAt: time, isDamaged: fields[1] == "damaged")
        }
    }

    package var bytes: [UInt8] {
        let lines = entries.map { name, entry in
            "\(entry.checkedAt) \(entry.isDamaged ? "damaged" : "intact") \(name.fileName)\n"
        }
        return Array(lines.sorted().joined().utf8)
    }
}
