import Access
import Cluster
import Model
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Locks
import WireMessages

/// A master's gRPC service, `master_pb.Seaweed`.
///
/// Unregistered methods return `UNIMPLEMENTED`.
struct MasterRPC: RPCService {
    /// The maximum number of ids in one lookup.
    static let lookupLimit = 100_000

    let core: MasterCore
    let peers: RemoteCalls

    /// Runs the body of a streaming call, or throws if the master has too many open streams.
    func counted(_ body: () async throws -> Void) async throws {
        guard core.streams.open() else {
            throw RPCError(
                code: .resourceExhausted,
                message:
                    "the limit of \(StreamCounter.limit) open streams is reached on this "
                    + "master: close some")
        }
        defer { core.streams.close() }
        try await body()
    }

    /// Throws unless the caller has a permission.
    ///
    /// Streams call this for each message, because a reload of the security settings may revoke it.
    func require(_ permission: Permission, _ context: ServerContext) throws {
        if let refusal = core.refusal(permission, context.caller) { throw refusal }
    }

    // MARK: Configuration

    func getMasterConfiguration(
        request: MasterPb_GetMasterConfigurationRequest, context: ServerContext
    ) async throws -> MasterPb_GetMasterConfigurationResponse {
        if request.isVolumeServer, ["", core.topologyID].contains(request.topologyID),
            HostPort.isOnlyHere(core.advertised), core.policy.isElsewhere(context.caller.address),
            core.mayJoin(context.caller)
        {
            core.misdirectedServers.note(context.caller.address)
        }
        var survey: MachineSurvey?
        if request.wantsSurvey, core.masters.isMemberHost(context.caller.address) {
            let directories = request.surveyedDirectories.map { DirectoryID(bits: $0) }
            survey = await peers.surveyor?.survey(directories, from: core)
        }
        return .with {
            let gateway = core.configuration.metricsGateway
            $0.metricsAddress = gateway?.url ?? ""
            $0.metricsIntervalSeconds = UInt32(gateway?.intervalSeconds ?? 15)
            $0.givenReplication = core.configuration.defaultReplication?.description ?? ""
            let replication = core.defaultReplication
            $0.defaultReplication = replication == .single ? "" : replication.description
            $0.leader = core.masters.shownLeader?.long ?? ""
            $0.volumeSizeLimitMB = UInt32(clamping: core.configuration.volumeSizeLimitMB)
            $0.maintenanceSleepMinutes = 17
            $0.topologyID = core.topologyID
            $0.topologyEpoch = core.masters.topologyEpoch
            $0.masters = core.masters.memberNames
            $0.isReloadFailing = core.configuration.access.hasFailedReload
            $0.isCertificateExpiring = core.configuration.access.hasExpiringCertificate
            $0.isSurvey = survey != nil
            $0.reachedDirectories = survey?.reached.map(\.bits) ?? []
            $0.unreachedMasters = Array(survey?.unreachedMasters ?? [])
            let clock = core.clock.state
            $0.wallSeconds = clock.reading.wall
            $0.trustedSeconds = clock.reading.wall - clock.lag
            $0.bootID = TrustedClock.bootID
            $0.witnessedTime = clock.witnessed.numbers
            $0.directory = core.configuration.directory
            $0.directoryProblem = core.directoryProblem.withLock { $0 } ?? ""
        }
    }

    // MARK: File ids

    func assign(
        request: MasterPb_AssignRequest, context: ServerContext
    ) async throws -> MasterPb_AssignResponse {
        core.addingToken(to: try await assign(request), for: context.caller)
    }

    private func assign(_ request: MasterPb_AssignRequest) async throws -> MasterPb_AssignResponse {
        if !core.isLeading,
            let response = try await forwardToLeader({ try await peers.assign($0, request) })
        {
            return response
        }
        let assignRequest = try core.assignRequest(request)
        if let assigned = core.assignNow(assignRequest) { return .init(assigned) }
        do throws(AssignRefusal) {
            return .init(try await core.assign(assignRequest))
        } catch {
            if case .notLeader = error,
                let response = try await forwardToLeader({ try await peers.assign($0, request) })
            {
                return response
            }
            throw RPCError(error, for: assignRequest, hasServers: core.hasServers)
        }
    }

    func streamAssign(
        request: RPCAsyncSequence<MasterPb_AssignRequest>,
        response: RPCWriter<MasterPb_AssignResponse>, context: ServerContext
    ) async throws {
        try await counted {
            for try await one in request {
                try require(.assign, context)
                try await response.write(assign(request: one, context: context))
            }
        }
    }

    // MARK: Locations

    func lookupVolume(
        request: MasterPb_LookupVolumeRequest, context: ServerContext
    ) async throws -> MasterPb_LookupVolumeResponse {
        core.addingTokens(to: try await lookUp(request), of: request, for: context.caller)
    }

    private func lookUp(
        _ request: MasterPb_LookupVolumeRequest
    ) async throws -> MasterPb_LookupVolumeResponse {
        guard request.volumeOrFileIds.count <= MasterRPC.lookupLimit else {
            throw RPCError(
                code: .resourceExhausted,
                message: "\(request.volumeOrFileIds.count) ids in one lookup exceed the limit of "
                    + "\(MasterRPC.lookupLimit): split the request")
        }
        guard !core.isLeading else { return core.locations(request) }
        do {
            if let response = try await forwardToLeader({ try await peers.lookUp($0, request) }) {
                return response
            }
        } catch {
            // Without a leader, fall back to the locations cached from the previous one.
            let response = core.locations(request)
            if response.volumeIDLocations.allSatisfy(\.locations.isEmpty) { throw error }
            return response
        }
        return core.locations(request)
    }

    /// Lists the connected copies of an encoding's shards, the most useful ones first.
    ///
    /// A new leader's list may be incomplete. Volume servers keep the holders that they know.
    func lookupShards(
        request: MasterPb_LookupShardsRequest, context: ServerContext
    ) async throws -> MasterPb_LookupShardsResponse {
        let shards = try findShards {
            $0.shards(of: request.volumeID).filter { $0.status.id.encoding == request.encodingID }
        } isSufficient: { shards in
            // A forced decode gives up the files that the listed shards cannot supply.
            let intact = shards.map(\.status).filter { !$0.isDamaged }
            return Set(intact.map(\.id.number)).count >= (intact.first?.ratio?.data ?? .max)
        }
        let departed = core.shared.withLock {
            $0.leader?.scheduler.departedShards(
                of: request.volumeID, encoding: request.encodingID, connected: shards) ?? []
        }
        func isGood(_ shard: ObservedShard) -> Bool {
            !shard.status.isDamaged && !shard.server.isSilent
        }
        return MasterPb_LookupShardsResponse(
            (shards.filter(isGood) + shards.filter { !isGood($0) } + departed).map {
                ShardLocation(number: $0.status.id.number, server: $0.server.address)
            })
    }

    /// Runs a query on the leader, and throws if it finds too little during the warm-up.
    private func findShards<Found: Sendable>(
        _ query: (Topology) -> [Found], isSufficient: ([Found]) -> Bool = { !$0.isEmpty }
    ) throws -> [Found] {
        try core.requireLeadership()
        let (found, retryAfter) = core.shared.withLock { (query($0.topology), $0.retryAfter) }
        guard let retryAfter, !isSufficient(found) else { return found }
        throw RPCError(
            code: .unavailable, message: "\(AssignRefusal.warmingUp(seconds: retryAfter))")
    }

    /// Lists the holders of the shards that SeaweedFS has made of a volume.
    func lookupEcVolume(
        request: MasterPb_LookupEcVolumeRequest, context: ServerContext
    ) async throws -> MasterPb_LookupEcVolumeResponse {
        let id = request.volumeID
        let holders = try findShards { topology in
            topology.currentUnconvertedHolders(of: id).map {
                ($0.shardNumbers, topology.location(of: $0.server.key))
            }
        }
        var locations: [UInt32: [MasterPb_Location]] = [:]
        for case (let numbers, let location?) in holders {
            for shard in numbers {
                locations[UInt32(shard), default: []].append(MasterPb_Location(location))
            }
        }
        guard !locations.isEmpty else {
            throw RPCError(code: .unknown, message: "ec volume \(id) not found")
        }
        return .with {
            $0.volumeID = id
            // List every shard number, even without locations: SeaweedFS volume servers discard a
            // list of fewer than 10 entries, and then serve nothing.
            $0.shardIDLocations = (0..<UInt32(UInt32.bitWidth)).map { shard in
                .with {
                    $0.shardID = shard
                    $0.locations = locations[shard] ?? []
                }
            }
        }
    }

    // MARK: Ping

    func ping(
        request: MasterPb_PingRequest, context: ServerContext
    ) async throws -> MasterPb_PingResponse {
        let start = UnixTime.nanoseconds
        guard !request.target.isEmpty else {
            return .with {
                $0.startTimeNs = start
                $0.remoteTimeNs = start
                $0.stopTimeNs = UnixTime.nanoseconds
            }
        }
        guard let address = core.peer(request.target, type: request.targetType) else {
            throw RPCError(
                code: .invalidArgument,
                message: "unknown ping target \(request.target.prefix(300)) of type "
                    + "\(request.targetType.prefix(64))")
        }
        // S3 gateways and brokers cannot be pinged. Like SeaweedFS, report success with time 0.
        let isSilent = MasterCore.unpingableTypes.contains(request.targetType)
        let remote = try await isSilent ? 0 : peers.ping(address, request.targetType)
        return .with {
            $0.startTimeNs = start
            $0.remoteTimeNs = remote
            $0.stopTimeNs = UnixTime.nanoseconds
        }
    }
}

extension MasterCore {
    /// `host:port.grpcPort` of this master.
    var longAddress: String { ownAddress.long }

    var hasServers: Bool { shared.withLock { !$0.topology.servers.isEmpty } }

    /// Validates and converts a gRPC assign request.
    func assignRequest(_ message: MasterPb_AssignRequest) throws -> AssignRequest {
        var assignRequest = AssignRequest(
            layout: try layout(
                collection: message.collection, replication: message.replication,
                ttl: message.ttl, diskType: message.diskType))
        guard message.count <= AssignRequest.countLimit else {
            throw RPCError(
                code: .unknown,
                message: "count \(message.count) exceeds the limit of \(AssignRequest.countLimit) "
                    + "file ids per request")
        }
        assignRequest.count = max(1, message.count)
        assignRequest.constraint = PlacementConstraint(
            dataCenter: message.dataCenter, rack: message.rack, node: message.dataNode)
        assignRequest.volumes = min(Int(message.writableVolumeCount), Parameters.volumesLimit)
        assignRequest.fileBytes = message.expectedDataSize
        // SeaweedFS filers and S3 gateways, which send a file size, write directly to every listed
        // replica. Such a write has no epoch, and would keep the volume in compatibility mode.
        assignRequest.listsReplicas = message.expectedDataSize == 0
        let isKnown =
            message.dataCenter.isEmpty
            || shared.withLock { $0.topology.racks[message.dataCenter] != nil }
        guard isKnown else {
            throw RPCError(
                code: .unknown,
                message: "data center \(message.dataCenter.prefix(255)) not found in topology")
        }
        return assignRequest
    }

    /// Parses a request's volume settings, and throws an `RPCError` if they are invalid.
    func layout(
        collection: String, replication: String, ttl: String, diskType: String
    ) throws -> RequestedLayout {
        do throws(ParameterError) {
            return try RequestedLayout(
                collection: collection, replication: replication, ttl: ttl, diskType: diskType)
        } catch {
            throw RPCError(code: .unknown, message: error.description)
        }
    }

    /// Looks up the requested volumes in this master's local state.
    func locations(_ request: MasterPb_LookupVolumeRequest) -> MasterPb_LookupVolumeResponse {
        .with {
            $0.volumeIDLocations = request.volumeOrFileIds.map {
                locations(of: $0, collection: request.collection)
            }
        }
    }

    /// Looks up one volume; `text` is a volume id or a file id.
    private func locations(
        of text: String, collection: String
    ) -> MasterPb_LookupVolumeResponse.VolumeIdLocation {
        let number = String(text.prefix { $0 != "," })
        return .with { response in
            response.volumeOrFileID = number
            guard let id = MasterHandler.volumeID(number) else {
                response.error = "unknown volume id \(number)"
                return
            }
            // Volume servers use this call to find the replicas for a write or delete.
            switch lookUp(id, collection: collection, isForChange: true) {
            case .found(let places): response.locations = places.map { MasterPb_Location($0) }
            case .missing: response.error = "volume id \(number) not found"
            case .unavailable(let message): response.error = message
            case .warmingUp: response.error = "service \(LegacyError.warmingUp), please retry"
            }
        }
    }

    /// The client types that do not implement `Ping`.
    fileprivate static let unpingableTypes: Set<String> = ["s3", "broker"]

    /// Resolves a ping target, or returns `nil` unless it is a known server or client of that type.
    fileprivate func peer(_ target: String, type: String) -> PeerAddress? {
        guard let wanted = PeerAddress(target) else { return nil }
        return shared.withLock { shared in
            switch type {
            case "volumeServer":
                guard let server = shared.topology.server(at: wanted.http) else { return nil }
                return PeerAddress(server.url).map {
                    PeerAddress(host: $0.host, port: $0.port, grpcPort: server.grpcPort)
                }
            case "master":
                return masters.masterAddresses.first { $0 == wanted }
            case "filer", "s3", "broker":
                let clients = shared.watchers.addresses(ofType: type)
                return clients.contains { PeerAddress($0) == wanted } ? wanted : nil
            default: return nil
            }
        }
    }
}

extension MasterPb_Location {
    init(_ server: ServerLocation) {
        self.init()
        url = server.url
        publicURL = server.publicURL
        grpcPort = UInt32(clamping: server.grpcPort)
        dataCenter = server.dataCenter
    }

    fileprivate init(_ target: AssignTarget) {
        self.init()
        url = target.url
        publicURL = target.publicURL
        grpcPort = UInt32(clamping: target.grpcPort)
        dataCenter = target.dataCenter
    }
}

extension MasterPb_AssignResponse {
    init(_ assigned: Assigned) {
        self.init()
        fid = assigned.fid.description
        count = assigned.count
        location = MasterPb_Location(assigned.target)
        replicas = assigned.others.map { MasterPb_Location($0) }
    }
}

extension RPCError {
    /// Maps a failed assign to a status code that tells the caller whether to retry.
    fileprivate init(_ refusal: AssignRefusal, for assignRequest: AssignRequest, hasServers: Bool) {
        switch refusal {
        // On this error, filers immediately retry without the placement constraint.
        case .growing(let layout, let why) where !assignRequest.constraint.isAnywhere && hasServers:
            self.init(
                code: .unknown,
                message: "failed to find writable volumes for collection:\(layout.collection) "
                    + "replication:\(layout.replication) ttl:\(layout.ttl) error: No writable "
                    + "volumes in the requested location: \(why ?? "volume growth in progress")")
        case .noFreeSlots(let layout, _) where !hasServers:
            self.init(
                code: .resourceExhausted,
                message: "no volume server capacity registered yet for \(layout)")
        case .log(.overloaded): self.init(code: .resourceExhausted, message: "\(refusal)")
        // SeaweedFS's clients would retry a full quota for 30 s if it were `resourceExhausted`.
        case .noFreeSlots, .overQuota, .notPrimary, .reserved, .log:
            self.init(code: .unknown, message: "\(refusal)")
        case .growing, .unavailable, .impossible, .overloaded:
            self.init(code: .resourceExhausted, message: "\(refusal)")
        case .warmingUp: self.init(code: .unavailable, message: "\(refusal)")
        case .notLeader(let cause):
            self.init(ProposalError.notLeader(cause: cause))
        }
    }
}
