import CRuntime
import ClusterClient
import CommandSupport
import Flags
import Locks
import Model
import Needles
import Platform
import Raft
import RaftLog

/// The validated settings of `weed server -eachDisk`, and each disk server's share of them.
struct DiskLayout: Sendable {
    /// The replication of a cluster that has chosen none.
    static let defaultReplication = ReplicaPlacement(stored: 1)
    /// How long the parent waits for a data directory, whose disk may hang.
    private static let probeTime = Duration.seconds(2)

    let masterDirectory: String
    /// The settings that one volume server would have for all directories.
    let whole: VolumeSettings
    /// The public address of each disk server, or nothing.
    private let publicURLs: [String?]

    var paths: [String] { whole.directories.map(\.path) }

    /// Validates the flags without touching a data directory.
    init(_ flags: ServerCommand) throws {
        var volume = flags.volume
        publicURLs = try CommaList.items(volume.publicURL.take() ?? "").map {
            try Checked.publicURL($0, "volume.publicUrl")
        }
        whole = try VolumeSettings(volume, flags.store, masters: .standard)
        guard !whole.directoriesAreDefault else {
            throw UsageError("-eachDisk needs a directory on each disk: set -dir=<one>,<another>")
        }
        guard let directory = flags.master.dir else {
            throw UsageError(
                "-eachDisk needs the master's state outside the data disks, so that it outlasts each "
                    + "of them: set -master.dir to a directory on the system disk")
        }
        masterDirectory = directory
        try checkNesting()
        guard whole.indexDirectory == nil else {
            throw UsageError(
                "-eachDisk keeps each index on the disk of its volume: leave out -volume.dir.idx, "
                    + "and the indexes are rebuilt there")
        }
        guard whole.id == nil else {
            throw UsageError("-eachDisk gives each disk's server its own id: leave out -volume.id")
        }
        guard [0, paths.count].contains(publicURLs.count) else {
            throw UsageError(
                "-eachDisk runs \(paths.count) volume servers: give -volume.publicUrl an address for "
                    + "each directory, separated by commas")
        }
        for (flag, port) in ports { _ = try Checked.port(port, flag) }
    }

    private func checkNesting() throws {
        let resolved = paths.map {
            PathText.components(MountTable.resolved($0, followsLinks: false))
        }
        let master = PathText.components(MountTable.resolved(masterDirectory))
        for (path, parts) in zip(paths, resolved) {
            guard !master.starts(with: parts) else {
                throw UsageError(
                    "-master.dir=\(masterDirectory) is in the data directory \(path), and would be lost "
                        + "with its disk: set it to a directory on the system disk, and move any "
                        + "`raft` directory there")
            }
            guard resolved.count(where: { $0.starts(with: parts) }) == 1 else {
                throw UsageError("-dir lists \(path) twice, or a directory inside it")
            }
        }
    }

    /// The ports of all disk servers, with names for messages.
    var ports: [(flag: String, port: Int)] {
        paths.indices.flatMap { position in
            let suffix = position == 0 ? "" : " (plus \(position) for \(paths[position]))"
            return whole.ports.shifted(by: position).named(prefix: "volume.", suffix: suffix)
        }
    }

    /// Returns the settings of the master, with the defaults that suit the disks.
    ///
    /// `data` has the directories that may be read.
    func masterSettings(_ flags: MasterFlags, _ process: ProcessSettings, data: [String]) throws
        -> MasterSettings
    {
        var settings = try MasterSettings(flags, process, directory: masterDirectory, data: data)
        if !StateDirectory.hasCluster(masterDirectory),
            let holder = data.first(where: StateDirectory.hasCluster)
        {
            throw CommandFailure.state(
                "the master's state is in the data directory \(holder): move it while the server is "
                    + "stopped, with mkdir -p \(masterDirectory.shellWord) && mv "
                    + "\("\(holder)/raft".shellWord) \(masterDirectory.shellWord)")
        }
        settings.impliedReplication = Self.defaultReplication
        guard settings.peers.addresses.isEmpty else { return settings }
        try checkRoom(for: settings.defaultReplication ?? Self.defaultReplication)
        if !flags.areShardsGiven, let shardRatio { settings.encodeRatio = shardRatio }
        return settings
    }

    /// Refuses a replication that a machine without peers could never place.
    private func checkRoom(for replication: ReplicaPlacement) throws {
        guard replication.copies > paths.count else { return }
        throw UsageError(
            "replication \(replication) keeps \(replication.copies) copies, but -dir lists "
                + "\(Quantity.count(paths.count, "disk")): add a disk, lower "
                + "-master.defaultReplication, or name the machines of the cluster in -master.peers"
        )
    }

    /// The ratio that puts one shard on each disk of a machine without peers, if that has enough disks.
    private var shardRatio: ShardRatio? {
        guard (3..<14).contains(paths.count) else { return nil }
        let parity = paths.count < 6 ? 1 : 2
        return ShardRatio(parsing: "\(paths.count - parity)+\(parity)")
    }

    /// Returns the data directories that the parent can look at without hanging.
    func responsivePaths() -> [String] {
        let answers = paths.map { path in
            let answer = Semaphore()
            SystemThread.detach(name: "probe") {
                // If this thread gets stuck, the next start must still get the ports and the lock.
                _ = weed_leave_descriptors()
                Self.probe(path)
                answer.signal()
            }
            return answer
        }
        let deadline = ContinuousClock.now + Self.probeTime
        return zip(paths, answers).filter { $1.wait(deadline - .now) }.map(\.0)
    }

    /// Reads all that the parent will read in a data directory, of which only a part may be cached.
    private static func probe(_ path: String) {
        _ = try? PosixDisk().list(path)
        _ = PosixDisk().isReadOnly(at: path)
        _ = VolumeStore.directoryID(at: path)
        _ = VolumeStore.lastVolumes(.init(directories: [.init(path: path, maxVolumes: 0)]))
        _ = try? ClusterFile.read("\(path)/\(ClusterFile.name)")
        _ = SiteRecords(in: [path])
    }

    /// Returns the settings of one disk server, with its share of the machine's limits.
    func settings(at position: Int) -> VolumeSettings {
        func share(_ limit: Int) -> Int { limit == 0 ? 0 : max(1, limit / paths.count) }
        var own = whole
        own.directories = [whole.directories[position]]
        own.ports = whole.ports.shifted(by: position)
        own.publicURL = publicURLs.isEmpty ? nil : publicURLs[position]
        if let floors = whole.minFreeSpace?.values, floors.count > 1 {
            own.minFreeSpace = floors[position]
        }
        own.compactionBytesPerSecond = share(whole.compactionBytesPerSecond)
        own.maintenanceBytesPerSecond = share(whole.maintenanceBytesPerSecond)
        own.cachedBytesPerSecond = share(whole.cachedBytesPerSecond)
        own.images.workers = share(whole.images.workers)
        return own
    }
}
