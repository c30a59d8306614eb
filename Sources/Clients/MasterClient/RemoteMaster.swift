public import PeerCalls
import RPC
public import Log
public import Model
public import ReplicaControl
import WireMessages

/// The gRPC client through which a volume server calls the masters.
public struct RemoteMaster: MasterPeer {
    /// How long a call waits for a leader to accept this server's heartbeats before it fails.
    static let joinTime = Duration.seconds(3)
    /// The timeout of the final heartbeat at shutdown.
    static let finalHeartbeatTimeout = Duration.seconds(2)
    /// The timeout of a short call to the leader.
    static let leaderCallTimeout = Duration.seconds(5)
    /// The timeout of a volume lookup when there are other masters to try.
    static let lookupTime = Duration.seconds(1)
    /// How long adding or removing a replica may take; both read the whole volume.
    static let replicaChangeTimeout = Duration.seconds(6 * 3600)

    /// Finds the leader and reports to it.
    public let heartbeat: HeartbeatClient
    let channels: PeerChannels
    private let replicas = ReplicaPrefetch()

    /// Creates a client; heartbeats start with the first report.
    public init(
        _ configuration: HeartbeatConfiguration, channels: PeerChannels, logger: Logger
    ) {
        self.channels = channels
        heartbeat = HeartbeatClient(configuration, channels: channels, logger: logger)
    }

    /// Passes the report to the heartbeat stream; throws if no leader accepts heartbeats in time.
    public func report(_ report: ServerReport) async throws(PeerError) -> ReportReply {
        heartbeat.update(report)
        guard let membership = await heartbeat.joined(within: RemoteMaster.joinTime) else {
            throw PeerError(.unreachable, heartbeat.problem)
        }
        replicas.update(report.replicas) { await locations(of: $0) }
        let memory = heartbeat.memory
        var reply = ReportReply(
            volumeSizeLimit: membership.volumeSizeLimit, topologyID: memory.topologyID,
            masters: memory.masters.isEmpty ? [membership.master.http] : memory.masters,
            closedDirectories: membership.closedDirectories)
        (reply.site, reply.isSiteInDoubt) = heartbeat.site
        reply.serverCount = heartbeat.serverCount
        return reply
    }

    /// Registers `observer` to receive the id of the leader's catalog (the authority) from each
    /// heartbeat response.
    public func observeCatalogAuthority(_ observer: @escaping @Sendable (UInt64) -> Void) {
        heartbeat.observeCatalogAuthority(observer)
    }

    /// Asks the leader to add or remove a replica on the calling server, and returns when that is done.
    public func requestReplicaChange(_ change: ReplicaChange) async throws(PeerError) {
        guard let master = await heartbeat.joined(within: RemoteMaster.joinTime)?.master else {
            throw PeerError(.unreachable, heartbeat.problem)
        }
        _ = try await channels.call(
            master, timeout: RemoteMaster.replicaChangeTimeout,
            MasterPb_Seaweed.requestReplicaChange, change.message)
    }

    /// Implements ``ToolAdvisor/requestReplication(_:of:from:)``.
    package func requestReplication(
        _ replication: ReplicaPlacement, of volume: VolumeID, from url: String
    ) async throws(PeerError) -> ReplicaPlacement? {
        guard let master = await heartbeat.joined(within: RemoteMaster.joinTime)?.master else {
            throw PeerError(.unreachable, heartbeat.problem)
        }
        let request = MasterPb_ReplicationRequest.with {
            $0.volumeID = volume
            $0.url = url
            $0.replication = replication.description
        }
        return try await channels.call(master, timeout: RemoteMaster.replicaChangeTimeout) {
            client -> ReplicaPlacement? in
            do {
                let response = try await client.unary(MasterPb_Seaweed.requestReplication, request)
                return try ReplicaPlacement(parsing: response.replication)
            } catch let error as RPCError where [.unimplemented, .notFound].contains(error.code) {
                return nil
            }
        }
    }

    /// Notifies the leader that this server is leaving, and stops heartbeats.
    public func disconnected(_ serverID: String) async {
        replicas.stop()
        await heartbeat.stop(within: RemoteMaster.finalHeartbeatTimeout)
    }

    /// Looks up the replica addresses of many volumes in one call; `nil` if the call fails.
    private func locations(of volumes: [VolumeID]) async -> [VolumeID: [String]]? {
        guard let master = heartbeat.mastersToAsk.first,
            let response = try? await channels.call(
                master, timeout: RemoteMaster.leaderCallTimeout, MasterPb_Seaweed.lookupVolume,
                .with { $0.volumeOrFileIds = volumes.map { "\($0)" } })
        else { return nil }
        return response.volumeIDLocations.reduce(into: [:]) { found, entry in
            if let id = VolumeID(entry.volumeOrFileID) { found[id] = entry.locations.map(\.url) }
        }
    }

    /// Returns the servers that have a replica of the volume; empty if the volume is unknown.
    ///
    /// The leader is tried first, then the other masters.
    public func places(of volume: VolumeID) async throws(PeerError) -> [VolumePlace] {
        var problem = PeerError(.unreachable, heartbeat.problem)
        let masters = heartbeat.mastersToAsk
        for master in masters {
            let limit = masters.count > 1 ? RemoteMaster.lookupTime : RemoteMaster.leaderCallTimeout
            do throws(PeerError) {
                let response = try await channels.call(
                    master, timeout: limit, MasterPb_Seaweed.lookupVolume,
                    .with { $0.volumeOrFileIds = ["\(volume)"] })
                let found = response.volumeIDLocations.first { $0.volumeOrFileID == "\(volume)" }
                // A leader that is newly elected or cannot reach the replicas returns no locations
                // although the volume may exist. Treat that as a failure, not as an unknown volume.
                if let found, found.locations.isEmpty,
                    LegacyError.isTemporaryLookupFailure(found.error)
                {
                    var failure = PeerError(.failed, "\(master): \(found.error)")
                    failure.isOutage = LegacyError.isOutage(found.error)
                    throw failure
                }
                return found?.locations.map {
                    VolumePlace(
                        url: $0.url, publicURL: $0.publicURL.isEmpty ? $0.url : $0.publicURL,
                        grpcPort: Int($0.grpcPort))
                } ?? []
            } catch {
                // The other masters would ask the same leader, and their failure would hide its answer.
                if error.isOutage { throw error }
                problem = error
            }
        }
        throw problem
    }

    /// Notifies the leader immediately that the replica at `url` became read-only or writable.
    public func mark(
        _ volume: VolumeInfo, isReadOnly: Bool, at url: String
    ) async throws(PeerError) {
        guard let address = PeerAddress(url) else {
            throw PeerError(.refused, "invalid volume server address \"\(url)\"")
        }
        guard let master = await heartbeat.joined(within: RemoteMaster.joinTime)?.master else {
            throw PeerError(.unreachable, heartbeat.problem)
        }
        _ = try await channels.call(
            master, timeout: RemoteMaster.leaderCallTimeout, MasterPb_Seaweed.volumeMarkReadonly,
            .with {
                $0.ip = address.host
                $0.port = UInt32(clamping: address.port)
                $0.volumeID = volume.id
                $0.collection = volume.collection
                $0.replicaPlacement = UInt32(volume.replication.stored)
                $0.version = UInt32(volume.version)
                $0.ttl = volume.ttl.message
                $0.diskType = volume.diskType
                $0.isReadonly = isReadOnly
            })
    }
}

extension RemoteMaster: LeaseGrantor {
    package var masterCount: Int { heartbeat.memory.masters.count }

    package func requestLease(_ request: LeaseRequest) async -> LeaseGrant? {
        guard let master = heartbeat.membership?.master else { return nil }
        let message = MasterPb_LeaseRequest.with {
            $0.volumeID = request.volume
            $0.directory = request.directory.bits
            $0.catalogAuthority = request.authority
        }
        let response = try? await channels.call(
            master, timeout: LeaseRequest.timeout, MasterPb_Seaweed.requestLease, message)
        return response.flatMap { $0.isMember ? LeaseGrant(term: $0.term) : nil }
    }
}

extension RemoteMaster: ShardLocator {
    package func shardLocations(
        of volume: VolumeID, encoding: EncodingID
    ) async throws(PeerError) -> [ShardLocation] {
        var problem = PeerError(.unreachable, heartbeat.problem)
        for master in heartbeat.mastersToAsk {
            do throws(PeerError) {
                return try await channels.call(
                    master, timeout: RemoteMaster.lookupTime, MasterPb_Seaweed.lookupShards,
                    .with {
                        $0.volumeID = volume
                        $0.encodingID = encoding
                    }
                ).shardLocations
            } catch {
                problem = error
            }
        }
        throw problem
    }
}

extension RemoteMaster: UnconvertedShardLocator {
    package func unconvertedLocations(of volume: VolumeID) async throws(PeerError)
        -> [ShardLocation]
    {
        guard let leader = heartbeat.membership?.master else {
            throw PeerError(.unreachable, heartbeat.problem)
        }
        let response = try await channels.call(
            leader, timeout: RemoteMaster.leaderCallTimeout, MasterPb_Seaweed.lookupEcVolume,
            .with { $0.volumeID = volume })
        return response.shardIDLocations.flatMap { shard in
            shard.locations.compactMap { place -> ShardLocation? in
                PeerAddress(advertised: place.url, grpcPort: Int(place.grpcPort)).map {
                    ShardLocation(number: Int(shard.shardID), server: $0)
                }
            }
        }
    }
}
