import Glibc
import Model
import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Shards
import Replication
import Synchronization
import WireMessages

/// The volumes, disks, clocks and network that a server's ``ShardHost`` runs on.
///
/// Pages travel over gRPC rather than HTTP, because a client that can read shards can read every file,
/// and a cluster may require client certificates on its gRPC ports alone.
struct ServerShardEnvironment: ShardEnvironment {
    /// How long a page may take before it is computed from other shards.
    private static let quickTimeout = Duration.milliseconds(500)
    /// How long a page may take if there is no other way to get it.
    private static let patientTimeout = Duration.seconds(10)
    /// The further time for each MiB beyond two, so that a slow link does not look like a late holder.
    private static let timePerMegabyte = Duration.milliseconds(250)
    private static let lookupTimeout = Duration.seconds(2)
    /// The longest pause that a holder can ask for, which bounds the delay of a cancellation.
    private static let longestPauseMicroseconds: UInt64 = 5_000_000

    let server: ServerEnvironment
    let replicas: ReplicaHost
    let directories: Directories
    let state: ServerState
    let address: OwnAddress
    let locator: (any ShardLocator)?
    let objectStore: (any TierStore)?

    func volume(_ id: VolumeID, openedAs openID: OpenID) throws(StepError) -> Volume {
        guard let volume = server.volume(id) else { throw StepError(NeedleError.noVolume(id)) }
        guard replicas.status(of: volume)?.openID == openID else {
            throw StepError(.stale, "volume \(id) was reopened on \(address.url)")
        }
        return volume
    }

    func isLocal(_ server: PeerAddress) -> Bool { server.http == address.url }

    func fetch(_ fetches: [ShardFetch], isPatient: Bool) -> [ShardReadBatch.Outcome] {
        let megabytes =
            fetches.reduce(0) { $0 + $1.read.pageCount * Int($1.read.encoding.pageSize) } >> 20
        let timeout =
            (isPatient ? Self.patientTimeout : Self.quickTimeout) + Self.timePerMegabyte
            * max(0, megabytes - 2)
        let outcomes = AwaitedValues<ShardReadBatch.Outcome>(count: fetches.count)
        let pause = Atomic<UInt64>(0)
        defer {
            let microseconds = min(pause.load(ordering: .relaxed), Self.longestPauseMicroseconds)
            if microseconds > 0 { usleep(UInt32(microseconds)) }
        }
        for batch in ShardReadBatch.grouping(fetches) {
            server.channels.send(
                batch.server, timeout: timeout, VolumeServerPb_Shards.readShards, batch.request
            ) { result in
                pause.max((try? result.get().pauseMicroseconds) ?? 0, ordering: .relaxed)
                for (index, position) in batch.positions.enumerated() {
                    outcomes.set(batch.outcome(index, of: result), at: position)
                }
            }
        }
        return zip(outcomes.wait(timeout), fetches).map { outcome, fetch in
            outcome ?? .failure(StepError(.unreachable, "\(fetch.server) did not respond in time"))
        }
    }

    func readDisk<R: Sendable>(
        of directory: Int, isPatient: Bool, _ work: @escaping @Sendable () -> R
    ) -> R? {
        let result = AwaitedValues<R?>()
        directories.all[directory].disk.schedule { refusal in
            result.set(refusal == nil ? work() : nil)
        }
        return result.wait(isPatient ? Self.patientTimeout : Self.quickTimeout)[0] ?? nil
    }

    func locate(_ encoding: EncodingID, of volume: VolumeID) throws(StepError) -> [ShardLocation] {
        guard let locator else { throw StepError(.unreachable, "this server has no master") }
        let found = AwaitedValues<Result<[ShardLocation], PeerError>>()
        let task = Task {
            do throws(PeerError) {
                let locations = try await locator.shardLocations(of: volume, encoding: encoding)
                found.set(.success(locations))
            } catch {
                found.set(.failure(error))
            }
        }
        defer { task.cancel() }
        guard let result = found.wait(Self.lookupTimeout)[0] else {
            throw StepError(.unreachable, "no master responded in time")
        }
        return try result.mapError { StepError(.unreachable, $0.description) }.get()
    }

    func send(_ upload: ShardUpload, to target: PeerAddress) -> any ShardSink {
        RemoteShardSink(upload, to: target, over: server.channels)
    }

    func buildReplica(
        _ extraction: ShardExtraction, from base: any BaseSource, isCancelled: () -> Bool
    ) throws(StepError) -> UInt64 {
        // The leader takes the kind `.refused` to mean that only a forced extraction can succeed.
        if let maintenanceRefusal { throw StepError(.failed, maintenanceRefusal) }
        var lostFiles: UInt64 = 0
        do {
            _ = try directories.store.build(
                extraction.volume, diskType: extraction.diskType,
                bytes: extraction.encoding.baseSize
            ) { writer in
                try writer.extract(
                    base, extraction.encoding, acceptsLoss: extraction.acceptsLoss,
                    isCancelled: isCancelled)
                lostFiles = writer.lostFiles
            }
        } catch {
            throw StepError(error)
        }
        return lostFiles
    }

    func room(in directory: Int) -> ShardRoom {
        let store = directories.store
        let space = directories.store.space(inDirectory: directory)
        return ShardRoom(
            usableBytes: space.usable, scarceBytes: space.usable - space.headroom,
            reserve: space.reserve,
            borrowableBytes: maintenanceRefusal == nil ? space.free : 0,
            refusal: maintenanceRefusal ?? directories.all[directory].stall
                ?? store.directoryStatuses[directory].problem,
            isDraining: store.closedDirectories.contains(store.directoryIDs[directory]))
    }

    func measure(_ directory: Int) -> Bool {
        directories.store.measureDirectory(directory)
        return true
    }

    var maintenanceRefusal: String? {
        state.value.maintenance ? "volume server \(address.url) is in maintenance mode" : nil
    }

    func isStalled(_ directory: Int) -> Bool {
        directories.all[directory].stall != nil || !directories.store.isInService(directory)
    }

    func statusChanged() { server.statusChanged() }

    var now: Duration { server.now }

    var wallClock: UInt64 { server.wallClock }

    func random() -> UInt64 { server.random() }
}
