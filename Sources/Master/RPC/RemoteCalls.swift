import Model
import PeerCalls
import RPC
import ReplicaControl
import WireMessages

/// The master's outgoing calls to other servers.
struct RemoteCalls: Sendable {
    /// Returns a client for the volume server at an address.
    let volumeServer: @Sendable (PeerAddress) -> any VolumeServerPeer
    /// Pings a server of the given type, and returns its clock in Unix nanoseconds.
    let ping: @Sendable (PeerAddress, String) async throws -> Int64
    /// The connections for other forwarded calls.
    var channels: PeerChannels?
    var surveyor: Surveyor?
    /// Forwards an assign to the leader.
    var assign:
        @Sendable (PeerAddress, MasterPb_AssignRequest) async throws -> MasterPb_AssignResponse = {
            address, _ in throw PeerError(.unreachable, "\(address) cannot be reached")
        }
    /// Forwards a lookup to the leader.
    var lookUp:
        @Sendable (PeerAddress, MasterPb_LookupVolumeRequest) async throws ->
            MasterPb_LookupVolumeResponse = { address, _ in
                throw PeerError(.unreachable, "\(address) cannot be reached")
            }
}

extension RemoteCalls {
    private static let pingTimeout = Duration.seconds(5)

    /// The timeout of a forwarded call, which matches the clients' timeout for one attempt.
    private static let forwardTimeout = Duration.seconds(10)

    /// Implements the calls with gRPC.
    init(_ channels: PeerChannels) {
        self.channels = channels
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

    /// The filer's `Ping` method, whose messages have the same format as the master's.
    private static let filerPing = UnaryMethod<MasterPb_PingRequest, MasterPb_PingResponse>(
        "/filer_pb.SeaweedFiler/Ping")

    /// Forwards a call to the master at `address`.
    ///
    /// That master's gRPC errors are rethrown unchanged, except that `unavailable` becomes a
    /// `PeerError`.
    static func pass<Request, Response>(
        _ method: UnaryMethod<Request, Response>, _ request: Request, to address: PeerAddress,
        _ channels: PeerChannels
    ) async throws -> Response {
        try await channels.call(address, timeout: forwardTimeout) { client in
            do {
                return Result<Response, RPCError>.success(
                    try await client.unary(method, request, isForwarded: true))
            } catch let error as RPCError where error.code != .unavailable {
                return .failure(error)
            }
        }.get()
    }
}

/// Streams volume locations from other masters with the `KeepConnected` call.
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
                // Keep the request stream open: the leader treats its end as a disconnect.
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
    /// Splits a location message into its volume and shard changes, omitting empty ones.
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
