import Erasure
import Model
import Needles
import PeerCalls
import Platform
import RPC
import ReplicaControl
import Shards
import Replication
import WireMessages

/// The real volumes, clocks and network for a server's ``UnconvertedHost``, which serves
/// SeaweedFS's shards.
struct ServerUnconvertedEnvironment: UnconvertedEnvironment {
    /// How long a holder may take before its bytes are computed from other shards.
    private static let quickTimeout = Duration.milliseconds(500)
    /// How long a holder may take if its answer is needed.
    private static let patientTimeout = Duration.seconds(10)
    private static let lookupTimeout = Duration.seconds(3)

    let base: ServerShardEnvironment
    let master: (any MasterPeer)?

    func hasReplica(of id: VolumeID) -> Bool {
        switch base.directories.store.lookup(id) {
        case .open, .opening, .failed: true
        case .absent, .outOfReach: false
        }
    }

    /// Returns the servers that hold a volume's shards; without a master, that is only this one.
    func servers(of id: VolumeID) throws(StepError) -> [PeerAddress] {
        guard let master else { return [PeerAddress(base.address.url)].compactMap(\.self) }
        return try lookUp { try await Self.servers(of: id, accordingTo: master) }
    }

    /// Returns the servers that a master names; none only if it knows that none serves the volume.
    static func servers(of id: VolumeID, accordingTo master: any MasterPeer) async throws
        -> [PeerAddress]
    {
        let servers: [PeerAddress]
        do {
            servers = try await master.places(of: id).compactMap(\.address)
        } catch {
            guard error.isOutage else { throw error }
            return []
        }
        // A restarted SeaweedFS master knows no volume until the next heartbeats.
        guard !servers.isEmpty else {
            throw StepError(.unreachable, "the master does not list volume \(id), try again")
        }
        return servers
    }

    func unconvertedLocations(of id: VolumeID) throws(StepError) -> [ShardLocation] {
        guard let master = master as? any UnconvertedShardLocator else { return [] }
        return try lookUp { try await master.unconvertedLocations(of: id) }
    }

    /// Runs a call to the master, and blocks for its result.
    private func lookUp<R: Sendable>(_ call: @escaping @Sendable () async throws -> R)
        throws(StepError) -> R
    {
        try wait(Self.lookupTimeout, for: ["the master"]) { _ in try await call() }[0]
            .mapError { StepError(.unreachable, $0.description) }.get()
    }

    /// Sends requests to other holders in parallel, and blocks for their replies.
    func send(_ calls: [UnconvertedCall], isPatient: Bool) -> [Result<UnconvertedReply, StepError>]
    {
        let timeout = isPatient ? Self.patientTimeout : Self.quickTimeout
        return wait(timeout, for: calls.map(\.server.http)) { index in
            try await base.server.channels.call(calls[index].server, timeout: nil) {
                try await $0.send(calls[index].request)
            }
        }.map { result in
            // A holder that rejects this server's certificate or address has lost no data.
            result.mapError { $0.kind == .refused ? StepError(.unreachable, $0.description) : $0 }
        }
    }

    /// Runs a call for each of the named servers in parallel, and blocks for the results.
    private func wait<R: Sendable>(
        _ timeout: Duration, for names: [String],
        _ call: @escaping @Sendable (Int) async throws -> R
    ) -> [Result<R, StepError>] {
        let results = AwaitedValues<Result<R, StepError>>(count: names.count)
        let tasks = names.indices.map { index in
            Task {
                do {
                    results.set(.success(try await call(index)), at: index)
                } catch {
                    let failure = (error as? PeerError).map { StepError(call: $0) }
                    results.set(.failure(failure ?? StepError(error)), at: index)
                }
            }
        }
        defer { for task in tasks { task.cancel() } }
        return zip(results.wait(timeout), names).map { result, name in
            result ?? .failure(StepError(.unreachable, "\(name) did not respond in time"))
        }
    }

    func buildReplica(
        _ name: VolumeName, diskType: String, bytes: UInt64,
        _ fill: (inout DataFileWriter) throws -> Void
    ) throws {
        // The leader takes the kind `.refused` to mean that only a forced conversion can succeed.
        if let refusal = base.maintenanceRefusal { throw StepError(.failed, refusal) }
        _ = try base.directories.store.build(name, diskType: diskType, bytes: bytes, fill)
    }

    func isLocal(_ server: PeerAddress) -> Bool { base.isLocal(server) }
    func isStalled(_ directory: Int) -> Bool { base.isStalled(directory) }
    func statusChanged() { base.statusChanged() }
    var now: Duration { base.now }
    var wallClock: UInt64 { base.wallClock }
    var clockCorrections: [TrustedTime.Correction] { base.directories.store.clock.time.corrections }
    func random() -> UInt64 { base.random() }
}

extension RPCClient {
    private typealias Methods = VolumeServerPb_VolumeServer

    /// Sends a request; SeaweedFS understands all but that for a frozen index.
    fileprivate func send(_ request: UnconvertedRequest) async throws -> UnconvertedReply {
        let name = request.volume
        var reply = UnconvertedReply()
        switch request.query {
        case .shard(let number, let offset, let length, let key):
            let message = VolumeServerPb_VolumeEcShardReadRequest.with {
                $0.volumeID = name.id
                $0.shardID = UInt32(number)
                $0.fileKey = key
                $0.offset = Int64(clamping: offset)
                $0.size = Int64(length)
            }
            try await serverStreaming(Methods.volumeEcShardRead, message) { pieces in
                for try await piece in pieces {
                    reply.bytes += piece.data
                    reply.isDeleted = piece.isDeleted
                    reply.encodedAt = UInt64(clamping: piece.encodeTsNs)
                    if reply.bytes.count > length { break }
                }
            }
        case .delete(let key, let version):
            _ = try await unary(
                Methods.volumeEcBlobDelete,
                .with {
                    $0.volumeID = name.id
                    $0.collection = name.collection
                    $0.fileKey = key
                    $0.version = UInt32(version)
                })
        case .journal(let first): reply.bytes = try await journalPage(of: name, at: first)
        case .index(let encoding, let first):
            let page = try await unary(
                Methods.readSealedIndex,
                .with {
                    $0.volumeID = name.id
                    $0.encodingID = encoding
                    $0.firstRow = first
                })
            reply.bytes = page.rows
            reply.rowBytes = Int(page.rowBytes)
            reply.rowCount = page.rowCount
            reply.shardSize = page.shardSize
            reply.settings = page.volumeInfo
        }
        return reply
    }

    /// Fetches one page of a holder's journal of deleted keys, from the entry `firstKey` on.
    private func journalPage(of name: VolumeName, at firstKey: Int) async throws -> [UInt8] {
        let start = firstKey * UnconvertedJournal.keyBytes
        let length = UnconvertedJournal.pageKeys * UnconvertedJournal.keyBytes
        let message = VolumeServerPb_CopyFileRequest.with {
            $0.volumeID = name.id
            $0.collection = name.collection
            $0.ext = ".ecj"
            $0.isEcVolume = true
            $0.compactionRevision = .max
            $0.startOffset = UInt64(start)
            $0.stopOffset = UInt64(start + length)
        }
        return try await serverStreaming(Methods.copyFile, message) { pieces in
            var bytes = [UInt8]()
            var received = 0
            for try await piece in pieces {
                // SeaweedFS ignores the offset, and sends the file from its beginning.
                let known = piece.startOffset == 0 ? max(0, start - received) : 0
                bytes += piece.fileContent.dropFirst(known)
                received += piece.fileContent.count
                if bytes.count > length { break }
            }
            return bytes
        }
    }
}
