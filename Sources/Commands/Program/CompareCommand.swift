import ClusterClient
import CommandSupport
import Flags
import Model
import PeerCalls
import Platform
import RPC
import Sockets
import ReplicaControl
import VolumeCopy

/// `weed compare`: checks whether two servers or directories have the same files.
struct CompareCommand: Runnable {
    static let command = Command(
        "compare", "Compare the files of two volume servers or directories by checksum.",
        details: """
            weed compare 10.0.0.1:8080 10.0.0.2:8080 -common
            weed compare /disk1,/disk2 /mnt/backup -collection=pics

            Each side is a volume server (weed or SeaweedFS) or its data directories, which may be \
            in use. Prints one line per file that is missing, different or unreadable, and exits \
            with 1 if there is any. A server must grant this machine write access (-whiteList). \
            With -o json the lines go to standard error, and the result lists the first 1,000.
            """, CompareCommand.init)

    let collection: String?
    private var numbers: VolumeArguments
    let isCommonOnly: Bool
    let indexDirectory: String?
    let format: OutputFormat
    let left: String
    let right: String

    init(_ flags: FlagReader) {
        collection = flags.optional(
            "collection", VolumeArguments.collectionHelp)
        numbers = VolumeArguments(flag: flags)
        isCommonOnly = flags.isOn(
            "common",
            "Only volumes present on both sides, as when comparing servers of one cluster.")
        indexDirectory = flags.path(
            "dir.idx", "Index directory, if the indexes are not in the data directories.")
        format = OutputFormat(flags)
        left = flags.argument(
            "left", "host:port of a volume server, or comma-separated directories.")
        right = flags.argument("right", "The other side, in the same form.")
        numbers.readArguments(flags)
    }

    func check() throws {
        _ = try numbers.ids(lowest: 0)
        for text in [left, right] where !isServer(text) {
            for directory in CommaList.items(text) where !PosixDisk().exists(directory) {
                throw UsageError("\"\(text)\" is neither host:port nor a directory")
            }
        }
    }

    private func isServer(_ text: String) -> Bool {
        !text.contains("/") && !PosixDisk().exists(text) && PeerAddress(text) != nil
    }

    func run() throws {
        let channels = PeerChannels(loops: Loops.shared)
        func side(_ text: String) -> any ComparedSide {
            if isServer(text), let address = PeerAddress(text) {
                return ServerSide(address: address, channels: channels)
            }
            return DirectorySide(
                directories: CommaList.items(text), indexDirectory: indexDirectory)
        }
        let left = side(left)
        let right = side(right)
        let one = try wanted(left.volumes())
        let other = try wanted(right.volumes())
        let common = one.keys.filter { other[$0] != nil }.sorted { $0.id < $1.id }
        try noteOmissions((left, one), (right, other))
        let total = common.reduce(0) { $0 + (one[$1] ?? 0) + (other[$1] ?? 0) }
        let progress = ComparisonProgress(total: total, format: format)
        defer { progress.end() }
        let lacks =
            isCommonOnly
            ? [] : missing(one, in: other, right) + missing(other, in: one, left)
        if format == .text {
            for lack in lacks { Terminal.out("volume \(lack.volume) is not on \(lack.side)") }
        }
        let comparison = FileComparison(left: left, right: right, progress: progress)
        for volume in common { try comparison.compare(volume) }
        progress.end()
        let (files, differences) = progress.counts
        let what = "\(files) files of \(common.count) volumes"
        if format == .json { printJSON(progress, volumes: common.count, lacks) }
        guard differences == 0, lacks.isEmpty else {
            let missing = lacks.isEmpty ? "" : "; \(lacks.count) volumes are on one side only"
            throw CommandFailure("\(differences) of \(what) differ\(missing)")
        }
        guard !common.isEmpty else {
            throw CommandFailure("\(left.name) and \(right.name) have no matching volume in common")
        }
        let unseen = Array(Set(try numbers.ids(lowest: 0)).subtracting(common.map(\.id)))
        guard unseen.isEmpty || isCommonOnly else {
            throw CommandFailure(
                "\(what) are identical, but neither side has volume \(unseen.ranges)")
        }
        if format == .text { Terminal.out("\(what) are identical") }
    }

    private typealias Listed = (side: any ComparedSide, volumes: [VolumeName: UInt64])

    /// Notes the selected volumes that a side has in a form that cannot be compared.
    private func noteOmissions(_ left: Listed, _ right: Listed) throws {
        let omitted = try [left, right].map { try $0.side.omittedVolumes() }
        let names = try zip([left, right], omitted).map { listed, omitted in
            let all = Dictionary(omitted.map { ($0.name, UInt64(0)) }) { first, _ in first }
            return Set(try wanted(all).keys).union(listed.volumes.keys)
        }
        let selected = isCommonOnly ? names[0].intersection(names[1]) : names[0].union(names[1])
        Omissions.note(
            OmittedVolume.distinct(omitted.joined().filter { selected.contains($0.name) }).omission)
    }

    private func printJSON(_ progress: ComparisonProgress, volumes: Int, _ lacks: [Missing]) {
        var json = JSONWriter(pretty: true)
        json.object { json in
            json.field("volumes", volumes)
            json.field("files", progress.counts.files)
            json.field("differentFiles", progress.counts.differences)
            json.array("differences") { list in
                for text in progress.firstDifferences { list.value(text) }
            }
            json.array("missingVolumes") { list in
                for lack in lacks {
                    list.object {
                        $0.field("volume", lack.volume.id)
                        $0.field("collection", lack.volume.collection)
                        $0.field("missingOn", lack.side)
                    }
                }
            }
        }
        Terminal.out(json.text)
    }

    private func wanted(_ volumes: [VolumeName: UInt64]) throws -> [VolumeName: UInt64] {
        let ids = Set(try numbers.ids(lowest: 0))
        return volumes.filter { volume, _ in
            collection?.isExactly(volume.collection) ?? true
                && (ids.isEmpty || ids.contains(volume.id))
        }
    }

    private typealias Missing = (volume: VolumeName, side: String)

    /// Returns the entries of `volumes` that `side` lacks; `others` lists the volumes on `side`.
    private func missing(
        _ volumes: [VolumeName: UInt64], in others: [VolumeName: UInt64], _ side: any ComparedSide
    ) -> [Missing] {
        volumes.keys.filter { others[$0] == nil }.sorted { $0.id < $1.id }.map { ($0, side.name) }
    }
}
