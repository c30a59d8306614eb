package import Model
package import Needles
package import Platform
package import ReplicaControl

/// The services that a ``ShardHost`` needs from its server or from the simulator.
///
/// The methods that use a disk or the network block; the others must not.
package protocol ShardEnvironment: Sendable {
    /// Returns the open replica of a volume, unless it has been reopened.
    func volume(_ id: VolumeID, openedAs: OpenID) throws(StepError) -> Volume
    /// Builds a full, joining replica, and returns the number of files that it could not restore.
    func buildReplica(
        _ extraction: ShardExtraction, from base: any BaseSource, isCancelled: () -> Bool
    ) throws(StepError) -> UInt64
    func room(in directory: Int) -> ShardRoom
    /// Measures a directory now, which also stops uploads if its disk is full.
    ///
    /// Returns whether ``room(in:)`` is certain to include all that was reserved before.
    func measure(_ directory: Int) -> Bool
    func isStalled(_ directory: Int) -> Bool
    /// Waits for a read from a local disk; returns `nil` after the deadline of ``fetch(_:isPatient:)``.
    func readDisk<R: Sendable>(
        of directory: Int, isPatient: Bool, _ work: @escaping @Sendable () -> R
    ) -> R?

    /// Returns whether an address is this server's own.
    func isLocal(_ server: PeerAddress) -> Bool
    /// Calls ``ShardHost/read(_:)`` on other servers in parallel, and returns the results in order.
    ///
    /// A late answer counts as unreachable. The deadline is short unless `isPatient` is set,
    /// because other shards can stand in.
    func fetch(_ fetches: [ShardFetch], isPatient: Bool) -> [Result<[UInt8], StepError>]
    /// Asks the leader where the shards of an encoding are.
    func locate(_ encoding: EncodingID, of volume: VolumeID) throws(StepError) -> [ShardLocation]
    /// Opens a stream to ``ShardHost/receive(_:)`` on another server.
    func send(_ upload: ShardUpload, to server: PeerAddress) throws(StepError) -> any ShardSink
    /// The bucket of tiered volumes.
    var objectStore: (any TierStore)? { get }
    /// Requests a heartbeat, because ``ShardHost/shards`` has changed.
    func statusChanged()

    /// Monotonic time.
    var now: Duration { get }
    /// Unix nanoseconds; may step in either direction.
    var wallClock: UInt64 { get }
    func random() -> UInt64
}

extension ShardEnvironment {
    package var objectStore: (any TierStore)? { nil }

    /// Promises nothing, so that a shard counts against its directory until it is finished.
    package func measure(_ directory: Int) -> Bool { false }

    /// Reads on the calling thread, which suits disks that cannot hang.
    package func readDisk<R: Sendable>(
        of directory: Int, isPatient: Bool, _ work: @escaping @Sendable () -> R
    ) -> R? { work() }
}

/// A data directory in which a server keeps shards.
package struct ShardDirectory: Sendable {
    /// The position among the server's directories.
    package let number: Int
    package let path: String
    package let diskType: String
    package let disk: any Disk
    let bulkPolicy: BulkWriter.Policy?

    package init(
        number: Int, path: String, diskType: String, disk: any Disk,
        bulkPolicy: BulkWriter.Policy? = nil
    ) {
        self.bulkPolicy = bulkPolicy
        self.number = number
        self.path = path
        self.diskType = diskType
        self.disk = disk
    }
}

/// Describes whether a directory can take new shards.
package struct ShardRoom: Sendable {
    /// The free bytes above the minimum free space.
    package var usableBytes: UInt64
    /// The last part of ``usableBytes``, whose use makes status warn of the disk.
    package var scarceBytes: UInt64
    /// What the disk keeps free for vacuums, which new shards can raise; `nil` if that is fixed.
    package var reserve: VacuumReserve?
    /// The free bytes that shards may take if they replace others, even on a full disk.
    package var borrowableBytes: UInt64
    /// Why the directory takes no new data, or `nil` if it does.
    package var refusal: String?

    package init(
        usableBytes: UInt64, scarceBytes: UInt64 = 0, reserve: VacuumReserve? = nil,
        borrowableBytes: UInt64 = 0, refusal: String? = nil, isDraining: Bool = false
    ) {
        self.usableBytes = usableBytes
        self.scarceBytes = scarceBytes
        self.reserve = reserve
        self.borrowableBytes = isDraining ? 0 : borrowableBytes
        self.refusal = refusal ?? (isDraining ? "is being drained" : nil)
    }

    /// Ranks the directory for a shard: 0 if it fits, 1 if status would warn, 2 if the disk would be full.
    ///
    /// `bytesLeft` remain of ``usableBytes``, and the encoding then has `shardBytes` here.
    package func crowding(bytesLeft: UInt64, shardBytes: UInt64) -> Int {
        if let reserve, bytesLeft < reserve.growth(withShardsOf: shardBytes) { return 2 }
        return bytesLeft < scarceBytes ? 1 : 0
    }
}
