import ClusterClient
import CommandSupport
import Flags
import Log
import Model
import Needles
import Platform
import ReplicaControl

/// `weed compact`: compaction of volumes whose server is stopped.
struct CompactCommand: Previewable {
    static let command = Command(
        "compact", "Compact a volume offline to reclaim the space of deleted files.",
        details: """
            weed compact -dir=./data 3 5-7
            weed compact -dir=/disk1,/disk2 -dir.idx=/ssd/index -garbageThreshold=0.3

            A running server compacts by itself; `weed volume vacuum` asks it to.
            -dir can also be a closed BlobStore of the Swift library.
            """, DryRun.option(CompactCommand.init))

    private(set) var selection: VolumeSelection
    let megabytesPerSecond: Int
    let trustsClock: Bool
    let threshold: Double
    let isForced: Bool
    let output: OutputFormat

    init(_ flags: FlagReader) {
        selection = VolumeSelection(flags)
        flags.accept("limitMBps", for: "compactionMBps")
        megabytesPerSecond = flags.value(
            "compactionMBps", default: 0, "Compaction rate limit in MB/s; 0 is unlimited.")
        trustsClock = flags.isOn(
            "trustClock", "Drop every file that has expired by this machine's clock.")
        flags.accept("garbage", for: "garbageThreshold")
        threshold = flags.value(
            "garbageThreshold", default: 0,
            "Garbage ratio, 0 to 1, above which a volume is compacted. With 0, every volume that would shrink is."
        )
        isForced = flags.isOn("force", "Compact every volume, whatever its garbage.")
        output = OutputFormat(flags)
        selection.numbers.readArguments(flags)
    }

    func check() throws {
        try selection.check()
        guard (0...1_000_000).contains(megabytesPerSecond) else {
            throw UsageError("-compactionMBps must be 0 (no limit) to 1000000")
        }
        guard (0...1).contains(threshold) else {
            throw UsageError("-garbageThreshold must be from 0 to 1, such as 0.3 for 30%")
        }
    }

    /// Returns the volumes to compact, without the erasure-coded ones unless they are named.
    ///
    /// Only a cluster can compact those, so it is no failure that a directory has some.
    private func selectedVolumes() throws(CommandFailure) -> [VolumeOnDisk] {
        guard selection.ids.isEmpty else {
            return try selection.volumes(missing: CommandFailure.state)
        }
        let found = try selection.dataFiles()
        let omitted = try selection.omittedVolumes()
        Omissions.note(omitted.filter { !$0.isInShards }.omission)
        let encoded = found.filter(\.isThin).map(\.name) + omitted.filter(\.isInShards).map(\.name)
        if !encoded.isEmpty {
            Terminal.error(
                "weed: skipped the erasure-coded volumes, which only their cluster can vacuum: "
                    + Set(encoded.map(\.id)).sorted().ranges)
        }
        return found.filter { !$0.isThin }
    }

    func preview(_ preview: Preview) throws {
        if let store = selection.blobStore {
            return preview.add(Terminal.line(selection.directories[0])) {
                try BlobStoreTools(store, format: output).forecast(
                    above: isForced ? nil : threshold)
            }
        }
        let volumes = try selectedVolumes()
        for volume in volumes {
            preview.add(volume: volume.name.id) {
                if !isForced, try OfflineCompaction.wouldSkip(volume, threshold: threshold) {
                    return "would be skipped: \(lackOfGarbage)"
                }
                let found = try volume.survey()
                return "would keep \(Quantity.count(found.files, "file")), and reclaim "
                    + Quantity.size(found.garbage)
                    + (found.damages > 0 ? ", unless its damage prevents that" : "")
            }
        }
        try volumes.checkUnused()
    }

    func run() throws {
        if let store = selection.blobStore {
            return try BlobStoreTools(store, format: output)
                .compact(
                    above: isForced ? nil : threshold, bytesPerSecond: megabytesPerSecond << 20)
        }
        let volumes = try selectedVolumes()
        try selection.reportLocked(on: volumes, as: output) { volume, lock throws(NeedleError) in
            let report = try OfflineCompaction.run(
                in: lock,
                indexDirectory: volume.indexDirectory, name: volume.name,
                bytesPerSecond: megabytesPerSecond << 20, trustsClock: trustsClock,
                threshold: isForced ? nil : threshold,
                logger: Logger(label: "weed"))
            return result(report, volume)
        }
    }

    private var lackOfGarbage: String {
        threshold > 0 ? "its garbage ratio is not above \(threshold)" : "it has no garbage"
    }

    /// Describes one volume's compaction, as text and as JSON.
    private func result(_ report: OfflineCompaction.Report, _ volume: VolumeOnDisk) -> VolumeResult
    {
        VolumeResult(
            text: report.isSkipped
                ? "volume \(volume.name): skipped, because \(lackOfGarbage)"
                : """
                volume \(volume.name): \(report.bytesBefore) bytes before, \(report.bytesAfter) after
                records: \(report.needlesBefore) before, \(report.needlesAfter) after
                compaction revision: \(report.revision)
                """,
            fields: { json in
                json.field("isSkipped", report.isSkipped)
                json.field("bytesBefore", report.bytesBefore)
                json.field("bytesAfter", report.bytesAfter)
                json.field("recordsBefore", report.needlesBefore)
                json.field("recordsAfter", report.needlesAfter)
                json.field("revision", report.revision)
                json.array("notes") { json in
                    for note in report.notes { json.value(PathText.shown(note)) }
                }
            }, notes: report.notes)
    }
}
