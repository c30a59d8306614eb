import Model
import RPC
import Wire
import WireMessages

/// What a master calls other servers for.
struct RemoteCalls: Sendable {
    /// What lasts.
    var peers: PeerSource
    /// A volume server at an address.
    let volumeServer: @Sendable (PeerAddress) -> any VolumeServerPeer
    /// Asks a server of a type for its time, unix nanoseconds.
    let ping: @Sendable (PeerAddress, String) async throws -> Int64
    /// Asks the leader for file ids.
    var assign:
        @Sendable (PeerAddress, MasterPb_AssignRequest) async throws -> MasterPb_AssignResponse = {
            address, _ in throw PeerError(.unreachable, "\(address) cannot be reached")
        }
    /// Asks the leader where volumes are.
    var lookUp:
        @Sendable (PeerAddress, MasterPb_LookupVolumeRequest) async throws ->
            MasterPb_LookupVolumeResponse = { address, _ in
                throw PeerError(.unreachable, "\(address) cannot be reached")
            }
}

extension RemoteCalls {
    /// How long a ping may take.
    private static let pingTimeout = Duration.seconds(5)

    /// How long copying a volume may take.
    private static let copyTimeout = Duration.seconds(24 * 3600)

    /// How long a call that is passed on may take; what clients allow themselves for one try.
    private static let passTimeout = Duration.seconds(10)

    /// Over gRPC.
    init(_ channels: PeerChannels) {
        assign = {
            try await RemoteCalls.pass(MasterPb_Seaweed.assign, $1, to: $0, channels)
        }
        lookUp = {
            try await RemoteCalls.pass(MasterPb_Seaweed.lookupVolume, $1, to: $0, channels)
        }
        peers = PeerSource { id, source, target throws(PeerError) in
            try await channels.stream(target, timeout: RemoteCalls.copyTimeout) { client in
                let request = VolumeServerPb_VolumeCopyRequest.with {
                    $0.volumeID = id
                    $0.sourceDataNode = source.long
                }
                try await client.serverStreaming(VolumeServerPb_VolumeServer.volumeCopy, request) {
                    // the end of the answers is the answer
                    for try await _ in $0 {}
                }
            }
        } watch: { address, own, tell in
            try await RemoteCalls.watch(address, as: own, channels, tell)
        }
        peers.beginMove = { id, source, target, tell throws(PeerError) in
            try await RemoteCalls.beginMove(of: id, from: source, on: target, channels, tell)
        }
        peers.followMove = { id, source, target, place throws(PeerError) in
            let answer = try await channels.call(
                target, timeout: RemoteCalls.copyTimeout,
                VolumeServerPb_VolumeServer.volumeTailReceiver,
                .with {
                    $0.volumeID = id
                    $0.sourceVolumeServer = source.long
                    $0.startOffset = place.offset
                    $0.compactionRevision = place.revision
                })
            return MovePlace(offset: answer.endOffset, revision: place.revision)
        }
        peers.hasGaps = { await RemoteCalls.hasGaps($0, on: $1, channels) }
        peers.recall = { address, tell in
            try await RemoteCalls.watch(address, as: nil, channels) { $0.map(tell) }
        }
        peers.countLoneFiles = { copy throws(PeerError) in
            try await RemoteCalls.countLoneFiles(of: copy, channels)
        }
        volumeServer = { GRPCVolumeServerPeer($0, channels: channels) }
        ping = { address, type in
            try await channels.call(address, timeout: RemoteCalls.pingTimeout) { client in
                switch type {
                case "volumeServer":
                    try await client.unary(VolumeServerPb_VolumeServer.ping, .init()).startTimeNs
                case "filer": try await client.unary(RemoteCalls.filerPing, .init()).startTimeNs
                default: try await client.unary(MasterPb_Seaweed.ping, .init()).startTimeNs
                }
            }
        }
    }

    /// A server that does not answer fails the copy itself.
    private static func hasGaps(
        _ id: VolumeID, on server: PeerAddress, _ channels: PeerChannels
    ) async -> Bool {
        let status = try? await channels.call(
            server, timeout: passTimeout, VolumeServerPb_VolumeServer.readVolumeFileStatus,
            .with { $0.volumeID = id })
        return status?.gapBytes ?? 0 > 0
    }

    private static func beginMove(
        of id: VolumeID, from source: PeerAddress, on target: PeerAddress,
        _ channels: PeerChannels, _ tell: @escaping @Sendable (UInt64) -> Void
    ) async throws(PeerError) -> MovePlace {
        let request = VolumeServerPb_VolumeCopyRequest.with {
            $0.volumeID = id
            $0.sourceDataNode = source.long
            $0.isMoving = true
        }
        return try await channels.stream(target, timeout: copyTimeout) { client in
            try await client.serverStreaming(VolumeServerPb_VolumeServer.volumeCopy, request) {
                var place = MovePlace(offset: 0, revision: 0)
                for try await answer in $0 {
                    let bytes = UInt64(clamping: answer.processedBytes)
                    tell(bytes)
                    place = MovePlace(offset: bytes, revision: answer.compactionRevision)
                }
                return place
            }
        }
    }

    /// Its messages are those of a master.
    private static let filerPing = UnaryMethod<MasterPb_PingRequest, MasterPb_PingResponse>(
        "/filer_pb.SeaweedFiler/Ping")

    /// Without an address of its own the caller is no master to the other one, and is not sent to its leader.
    private static func watch(
        _ leader: PeerAddress, as own: String?, _ channels: PeerChannels,
        _ tell: @escaping @Sendable (LocationChange?) -> Void
    ) async throws {
        let (isOpen, close) = AsyncStream.makeStream(of: Void.self)
        try await channels.stream(leader) { client in
            try await client.bidirectional(
                MasterPb_Seaweed.keepConnected, isPassedOn: own == nil
            ) { writer in
                try await writer.write(
                    .with {
                        $0.clientType = own == nil ? "client" : "master"
                        $0.clientAddress = own ?? ""
                    })
                // The leader takes the end of the requests for that of the client.
                for await _ in isOpen {}
            } answers: { messages in
                defer { close.finish() }
                var hasBegun = false
                for try await message in messages where message.hasVolumeLocation {
                    let changes = LocationChange.each(message.volumeLocation)
                    if !hasBegun, !changes.isEmpty {
                        hasBegun = true
                        tell(nil)
                    }
                    for change in changes { tell(change) }
                }
            }
        }
    }

    /// Makes a call, keeping the status of its answer.
    private static func pass<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request, to address: PeerAddress,
        _ channels: PeerChannels
    ) async throws -> Response {
        try await channels.call(address, timeout: passTimeout) { client in
            do {
                return Result<Response, RPCError>.success(
                    try await client.unary(method, request, isPassedOn: true))
            } catch let error as RPCError where error.code != .unavailable {
                return .failure(error)
            }
        }.get()
    }
}

extension LocationChange {
    /// What a leader tells of a volume server.
    fileprivate static func each(_ message: MasterPb_VolumeLocation) -> [LocationChange] {
        let server = ServerLocation(
            url: message.url, publicURL: message.publicURL, dataCenter: message.dataCenter,
            grpcPort: Int(message.grpcPort))
        return [
            LocationChange(server: server, added: message.newVids, removed: message.deletedVids),
            LocationChange(
                server: server, added: message.newEcVids, removed: message.deletedEcVids,
                areShards: true),
        ].filter { !$0.added.isEmpty || !$0.removed.isEmpty }
    }
}
