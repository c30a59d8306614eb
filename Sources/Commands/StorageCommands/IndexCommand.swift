import ClusterClient
import CommandSupport
import Flags
import Model
import Needles
import Platform
import ReplicaControl

/// `weed index`: inspects the index of a volume, even while its server is running.
enum IndexCommand {
    static let command = Command(
        "index", "Inspect the index of a volume without modifying it, even while its server runs.",
        commands: [
            Inspect.statsCommand, IndexList.command, Get.command, Inspect.verifyCommand,
            IndexExport.command,
        ])

    /// Returns the failure to report for `count` index problems, or `nil` if there are none.
    static func failure(problems count: Int, _ volume: VolumeOnDisk) -> CommandFailure? {
        guard count > 0 else { return nil }
        return CommandFailure(
            "\(count) problems in volume \(volume.name); run `weed volume verify` to find the damaged "
                + "files, and keep the index: only it knows what damaged records held. If the data "
                + "file is intact, stop the server and rebuild the index with `weed fix`"
        )
    }

    /// `weed index stats` and `weed index verify`, which report on each selected volume.
    struct Inspect: Runnable {
        static let statsCommand = Command(
            "stats", "Count the files and bytes of a volume, or of each volume in a directory.",
            { Inspect(.stats, $0) })
        static let verifyCommand = Command(
            "verify", "Verify the index against the data file; exit with 1 on a mismatch.",
            { Inspect(.verify, $0) })

        enum Kind { case stats, verify }

        let kind: Kind
        private(set) var selection: VolumeSelection
        let output: OutputFormat

        init(_ kind: Kind, _ flags: FlagReader) {
            self.kind = kind
            selection = VolumeSelection(flags)
            output = OutputFormat(flags)
            selection.numbers.readArguments(flags)
        }

        func check() throws { try selection.check() }

        func run() throws {
            try selection.report(on: selection.volumes(), as: output) {
                volume throws(NeedleError) in
                switch kind {
                case .stats: result(try volume.inspector().statistics(), volume)
                case .verify: try verify(volume)
                }
            }
        }

        private func verify(_ volume: VolumeOnDisk) throws(NeedleError) -> VolumeResult {
            let found = try volume.inspector().verify()
            let label = selection.volumeID == nil ? "volume \(volume.name): " : ""
            return VolumeResult(
                text:
                    "\(label)\(found.records) records read, \(found.entries) entries compared",
                fields: { json in
                    json.field("records", found.records)
                    json.field("entries", found.entries)
                    json.field("problemCount", found.problemCount)
                    json.array("problems") { json in
                        for problem in found.problems { json.value(PathText.shown(problem)) }
                    }
                }, notes: found.problems.map { label + $0 },
                failure: IndexCommand.failure(problems: found.problemCount, volume))
        }

        private func result(
            _ found: IndexInspector.Statistics, _ volume: VolumeOnDisk
        ) -> VolumeResult {
            let values: [(name: String, label: String, value: UInt64)] = [
                ("entries", "entries", UInt64(found.entries)),
                ("deleted", "deleted entries", UInt64(found.deleted)),
                ("liveBytes", "bytes of live records", found.liveBytes),
                ("watermark", "watermark (data offset)", found.watermark),
                ("dataLength", "data file length", found.dataLength),
                ("revision", "compaction revision", UInt64(found.revision)),
                ("maxKey", "largest key", found.maxKey),
                ("depth", "tree depth", UInt64(found.depth)),
                ("usedBytes", "index bytes in use", UInt64(found.usedBytes)),
                ("files", "live files", UInt64(found.files)),
                ("unindexedRecords", "records since checkpoint", UInt64(found.unindexedRecords)),
            ]
            let lines = values.map { _, label, value in
                "\n  \(label)\(String(repeating: " ", count: max(1, 28 - label.count)))\(value)"
            }
            return VolumeResult(
                text: "index \(found.path)" + lines.joined(),
                fields: { json in
                    json.field("path", PathText.shown(found.path))
                    for (name, _, value) in values { json.field(name, value) }
                }, notes: found.problems,
                failure: IndexCommand.failure(problems: found.problems.count, volume))
        }
    }

    /// `weed index get`.
    struct Get: Runnable {
        static let command = Command(
            "get", "Show the location of one file in the data file.",
            details: "weed index get -dir=./data 3,01637037d6", Get.init)

        private(set) var selection: VolumeSelection
        let output: OutputFormat
        let file: String

        init(_ flags: FlagReader) {
            selection = VolumeSelection(flags)
            output = OutputFormat(flags)
            file = flags.argument(
                "file", "A file id (3,01637037d6), or a needle key (decimal, or hex after 0x).")
            selection.numbers.readArguments(flags)
        }

        func check() throws {
            let (selection, _) = try target
            try selection.check()
        }

        private var target: (VolumeSelection, NeedleKey) {
            get throws {
                var selection = selection
                let key = try selection.key(file)
                return (selection, key)
            }
        }

        func run() throws {
            let (selection, key) = try target
            let volumes = try selection.volumes()
            var found: [(VolumeOnDisk, Result<IndexInspector.Location, NeedleError>)] = []
            for volume in volumes {
                do throws(NeedleError) {
                    if let place = try volume.inspector().location(of: key) {
                        found.append((volume, .success(place)))
                    }
                } catch {
                    found.append((volume, .failure(error)))
                }
            }
            guard !found.isEmpty else {
                throw CommandFailure(
                    selection.volumeID.map { "volume \($0) has no needle \(file)" }
                        ?? "none of \(volumes.count) volumes has needle \(file)")
            }
            var rest = found[...]
            try selection.report(on: found.map(\.0), as: output) { volume throws(NeedleError) in
                result(try rest.removeFirst().1.get(), of: key, volume)
            }
        }

        private func result(
            _ found: IndexInspector.Location, of key: NeedleKey, _ volume: VolumeOnDisk
        ) -> VolumeResult {
            let id = FileID(volume: volume.name.id, key: key, cookie: found.cookie)
            let state = found.isDeleted ? "deleted" : "live"
            return VolumeResult(
                text: """
                    \(id)
                      offset   \(found.offset)
                      size     \(found.size)
                      state    \(state)
                      found    \(found.isAboveWatermark ? "by scanning past the watermark" : "in the index")
                    """,
                fields: { json in
                    json.field("key", key)
                    json.field("fid", id.description)
                    json.field("offset", found.offset)
                    json.field("size", found.size)
                    json.field("state", state)
                    json.field("indexed", !found.isAboveWatermark)
                })
        }
    }

}

extension VolumeSelection {
    /// Parses a needle key from a number or a file id; a file id also selects its volume.
    mutating func key(_ text: String) throws -> NeedleKey {
        if text.contains(","), let id = try? FileID(text) {
            if !ids.isEmpty, !ids.contains(id.volume) {
                throw UsageError("\(text) is in volume \(id.volume), not in \(ids.ranges)")
            }
            volumeID = id.volume
            return id.key
        }
        let key = text.hasPrefix("0x") ? NeedleKey(text.dropFirst(2), radix: 16) : NeedleKey(text)
        guard let key else {
            throw UsageError(
                "\"\(text)\" is neither a file id (3,01637037d6) nor a key (1 or 0x01)")
        }
        return key
    }
}
