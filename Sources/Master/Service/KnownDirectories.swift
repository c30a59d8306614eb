import Model
import Platform
import Synchronization

/// Which volumes the directories of each volume server held, kept in this master's directory.
///
/// A server whose directories are all missing or empty has no other way to tell that from a first start.
/// Each master knows what it heard while it led.
final class KnownDirectories: Sendable {
    /// Addresses remembered; beyond that the one that changed longest ago is forgotten.
    static let serverLimit = 10_000
    /// Records for each address.
    static let recordLimit = 2 * Topology.directoryLimit
    private static let name = "volume-directories"

    private struct State {
        /// By address: for each path the directory that is there, and the last other one with volumes.
        var records: [String: [DirectoryRecord]]
        var isQueued = false
    }

    private let directory: String
    private let state: Mutex<State>
    /// Where the file is written.
    private let lane: WorkerPool

    /// Reads the file; one that cannot be read remembers nothing.
    init(directory: String, lane: WorkerPool) {
        self.directory = directory
        self.lane = lane
        let text = try? PosixDisk().readFile(
            "\(directory)/\(KnownDirectories.name)", limit: DirectoryRecord.textLimit)
        let records = Dictionary(grouping: DirectoryRecord.parse(text ?? []), by: \.server)
        state = Mutex(State(records: records))
    }

    /// What is remembered of the server at an address.
    func records(of url: String) -> [DirectoryRecord] { state.withLock { $0.records[url] ?? [] } }

    /// The directories that were last known to hold a volume.
    func records(holding id: VolumeID) -> [DirectoryRecord] {
        func holds(_ record: DirectoryRecord) -> Bool {
            var rest = record.volumes[...]
            while !rest.isEmpty {
                let middle = (rest.startIndex + rest.endIndex) / 2
                if rest[middle].id == id { return true }
                rest = rest[middle].id < id ? rest[(middle + 1)...] : rest[..<middle]
            }
            return false
        }
        return state.withLock { $0.records }.values.flatMap { $0.filter(holds) }
    }

    /// Takes note of a heartbeat that was accepted.
    func note(_ beat: Heartbeat) {
        let isFull = beat.listsDirectories
        guard isFull || !beat.added.isEmpty || !beat.removed.isEmpty else { return }
        let mustQueue = state.withLock { state in
            let before = state.records[beat.server.url] ?? []
            let after = KnownDirectories.apply(beat, isFull: isFull, to: before)
            guard after != before else { return false }
            // a directory that has moved is no longer expected at its old address
            let ids = Set(after.map(\.id)).subtracting(before.map(\.id))
            if !ids.isEmpty {
                state.records = state.records.mapValues { $0.filter { !ids.contains($0.id) } }
                    .filter { !$0.value.isEmpty }
            }
            state.records[beat.server.url] = after
            if state.records.count > KnownDirectories.serverLimit {
                let times = state.records.mapValues { $0.map(\.time).max() ?? 0 }
                if let oldest = times.min(by: { $0.value < $1.value }) {
                    state.records[oldest.key] = nil
                }
            }
            defer { state.isQueued = true }
            return !state.isQueued
        }
        if mustQueue { lane.submit { [self] in write() } }
    }

    private static func apply(
        _ beat: Heartbeat, isFull: Bool, to before: [DirectoryRecord]
    ) -> [DirectoryRecord] {
        var records = before
        let listed = Dictionary(grouping: (beat.volumes ?? []) + beat.added) { Int($0.diskID) }
        let (removed, opening) = (Set(beat.removed), beat.opening ?? [])
        for (number, id) in beat.server.disks.enumerated() where !id.isEmpty {
            let known = records.first { $0.id == id }
            guard let path = number < beat.paths.count ? beat.paths[number] : known?.path,
                id.utf8.count <= Topology.nameBytes, path.utf8.count <= 4096
            else { continue }
            let here = listed[number, default: []].map(DirectoryRecord.Volume.init)
            let ids = Set(here.map(\.id))
            // a volume that failed to open is not listed, and not gone
            let hasFailed = beat.problems?[ProblemPlace.volumes(in: path)] != nil
            let kept = (known?.volumes ?? []).filter {
                !ids.contains($0.id)
                    && (isFull ? hasFailed || opening.contains($0.id) : !removed.contains($0.id))
            }
            let volumes = (kept + here).sorted { $0.id < $1.id }
            let others = records.filter { $0.path == path && $0.id != id }
            let latest = others.map(\.time).max() ?? 0
            if let known, known.path == path, known.volumes == volumes, known.time > latest {
                continue
            }
            var record = DirectoryRecord(
                id: id, time: max(WallClock.seconds, latest + 1), path: path, volumes: volumes)
            record.server = beat.server.url
            let earlier = others.filter { !$0.volumes.isEmpty }.max { $0.time < $1.time }
            records.removeAll { $0.id == id || $0.path == path && $0.id != earlier?.id }
            records.append(record)
        }
        return records.suffix(recordLimit)
    }

    /// A failure leaves the earlier file; the next change writes it again.
    private func write() {
        let records = state.withLock { state in
            state.isQueued = false
            return state.records.values.flatMap(\.self)
        }
        try? PosixDisk().replaceFile(
            "\(directory)/\(KnownDirectories.name)", in: directory,
            with: DirectoryRecord.text(records))
    }
}

extension Heartbeat {
    /// Whether it names every directory and every volume; a server that is about to stop does not.
    var listsDirectories: Bool { volumes != nil && !paths.isEmpty && !maxVolumes.isEmpty }
}

extension MasterCore {
    /// Takes note of the directories in a heartbeat that was accepted.
    func noteDirectories(_ beat: Heartbeat) {
        hints?.directories.note(beat)
        guard beat.listsDirectories else { return }
        let earlier = hints?.directories.records(of: beat.server.url) ?? []
        shared.withLock { shared in
            // A server's id is that of its first directory. If that is lost, the old id never returns.
            for record in earlier where beat.paths.contains(record.path) {
                shared.warmUp.reported(record.id)
            }
            shared.topology.departed.noteLosses(beat)
        }
    }
}
