import Model
import RPC
import ReplicaControl
import WireMessages

/// What a master calls other servers for.
struct RemoteCalls: Sendable {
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
        volumeServer = { RemoteVolumeServer($0, channels: channels) }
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

    /// Its messages are those of a master.
    private static let filerPing = UnaryMethod<MasterPb_PingRequest, MasterPb_PingResponse>(
        "/filer_pb.SeaweedFiler/Ping")

    /// Makes a call, keeping the status of its answer.
    private static func pass<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request, to address: PeerAddress,
        _ channels: PeerChannels
    ) async throws -> Response {
        try await channels.call(address, timeout: passTimeout) { client in
            do {
                return Result<Response, RPCError>.success(
                    try await client.unary(method, request, isForwarded: true))
            } catch let error as RPCError where error.code != .unavailable {
                return .failure(error)
            }
        }.get()
    }
}

/// Other masters, over gRPC.
struct RemoteLocations: LocationSource {
    let channels: PeerChannels

    func watch(
        _ master: PeerAddress, as own: String?,
        _ receive: @escaping @Sendable (LocationChange?) -> Void
    ) async throws {
        let (isOpen, close) = AsyncStream.makeStream(of: Void.self)
        try await channels.stream(master) { client in
            try await client.bidirectional(
                MasterPb_Seaweed.keepConnected, isForwarded: own == nil
            ) { writer in
                try await writer.write(
                    .with {
                        $0.clientType = own == nil ? "client" : "master"
                        $0.clientAddress = own ?? ""
                    })
                // The leader takes the end of the requests for that of the client.
                for await _ in isOpen {}
            } responses: { messages in
                defer { close.finish() }
                var hasBegun = false
                for try await message in messages where message.hasVolumeLocation {
                    let changes = LocationChange.each(message.volumeLocation)
                    if !hasBegun, !changes.isEmpty {
                        hasBegun = true
                        receive(nil)
                    }
                    for change in changes { receive(change) }
                }
            }
        }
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
