import ClusterClient
import CommandSupport
import Log
import Mirror
import Model
import PeerCalls
import RPC
import ReplicaControl
import Sockets
import Locks
import WireMessages

/// The ``SiteAccess`` of the real commands, which reaches a site's masters and volume servers over
/// gRPC.
final class RemoteSite: SiteAccess {
    /// The range of the timeout for the questions of each round.
    ///
    /// It doubles while a server is slow, because its first listing may be long and the link
    /// narrow.
    private static let questionTimeouts = Duration.seconds(5)...Duration.seconds(20)
    private static let changeTimeout = Duration.seconds(30)
    private static let copyTimeout = Duration.seconds(300)

    let name: String
    let masterList: MasterList
    private var masters: [PeerAddress] { masterList.masters }
    /// The index of the master to ask first.
    private let preferred = Atomic(0)
    /// The connections for questions and for files, which are separate so that files do not delay
    /// the rounds.
    private let control = PeerChannels(loops: .shared, connectionLimit: 4096),
        bulk = PeerChannels(loops: .shared, connectionLimit: 4096)
    /// The current timeout of each server that needs more than the shortest.
    private let slow = Mutex<[PeerAddress: Duration]>([:])

    init(_ list: MasterList) {
        name = list.masters.map(\.description).joined(separator: ",")
        masterList = list
    }

    /// Makes a call, and explains the error of a server that does not have the method.
    private func call<Request, Response>(
        _ address: PeerAddress, on channels: PeerChannels, timeout: Duration,
        _ method: UnaryMethod<Request, Response>, _ request: Request
    ) async throws(StepError) -> Response {
        do {
            return try await channels.call(address, timeout: timeout) { client in
                do {
                    return try await client.unary(method, request)
                } catch let error as RPCError where error.code == .unimplemented {
                    throw PeerError(
                        .refused,
                        "\(address) knows no mirrors: it runs SeaweedFS, "
                            + "or is another kind of server"
                    )
                }
            }
        } catch {
            throw StepError(call: error)
        }
    }

    /// Makes a call with a timeout of twice the time that the server's last answer took, within the
    /// limits.
    private func ask<Request, Response>(
        _ address: PeerAddress, _ method: UnaryMethod<Request, Response>, _ request: Request
    ) async throws(StepError) -> Response {
        let began = ContinuousClock.now
        let limits = Self.questionTimeouts
        defer {
            let next = min(limits.upperBound, (ContinuousClock.now - began) * 2)
            slow.withLock { $0[address] = next > limits.lowerBound ? next : nil }
        }
        return try await call(
            address, on: control, timeout: slow.withLock { $0[address] } ?? limits.lowerBound,
            method, request)
    }

    /// Asks the masters in turn, and prefers the one that has answered from then on.
    func describe(after cursor: ChangeCursor?, reporting report: MirrorReport?)
        async throws(StepError) -> SiteOverview
    {
        let first = preferred.load(ordering: .relaxed)
        var failures: [StepError] = []
        for index in masters.indices.map({ (first + $0) % masters.count }) {
            do {
                let response = try await ask(
                    masters[index], MasterPb_Sites.describeSite,
                    .init(after: cursor, reporting: report))
                preferred.store(index, ordering: .relaxed)
                return try response.decoded()
            } catch {
                failures.append(error)
            }
        }
        throw StepError(
            failures[0].kind, failures.prefix(3).map(\.description).joined(separator: "; "))
    }

    func change(_ request: SiteRequest) async throws(StepError) {
        let master = masters[preferred.load(ordering: .relaxed)]
        let response = try await call(
            master, on: control, timeout: Self.changeTimeout, MasterPb_Sites.changeSite,
            .init(request))
        if let failure = response.failure { throw StepError(failure.kind, "\(name): \(failure)") }
    }

    func forecastRoom(for volumes: [ArrivingVolume]) async throws(StepError) -> RoomForecast {
        try await control.forecastRoom(
            for: volumes, at: masters[preferred.load(ordering: .relaxed)])
    }

    func admit(_ request: ArrivalRequest) async throws(StepError) -> ArrivalReply {
        do {
            return try await control.admit(request, at: masters[preferred.load(ordering: .relaxed)])
        } catch {
            // Describing the site finds a master that answers, to which the next question goes.
            _ = try? await describe()
            throw error
        }
    }

    func backdate(_ request: Backdating, on server: PeerAddress) async throws(StepError) {
        let response = try await call(
            server, on: control, timeout: Self.changeTimeout, VolumeServerPb_SiteReplicas.backdate,
            .init(request))
        if let failure = response.failure { throw failure }
    }

    func listChanges(on server: PeerAddress, after cursor: ChangeCursor?) async throws(StepError)
        -> ServerChanges
    {
        try await ask(
            server, VolumeServerPb_SiteReplicas.listChanges,
            .with { if let cursor { $0.cursor = .init(cursor) } }
        ).decoded()
    }

    func read(_ read: PeerRead, from server: PeerAddress) async throws(StepError) -> PeerReadReply {
        try await bulk.read(read, from: server)
    }

    func copy(_ request: CopyRequest, to server: PeerAddress) async throws(StepError)
        -> [CopyRequest.Outcome]
    {
        try await call(
            server, on: bulk, timeout: Self.copyTimeout, VolumeServerPb_SiteReplicas.copyFiles,
            .init(request)
        ).decoded()
    }
}

/// The real clock and tasks of a mirror command.
struct LiveMirror: MirrorEnvironment {
    /// The log of `weed mirror run`; without one, messages go to standard error.
    var logger: Logger?
    let origin = ContinuousClock.now

    var now: Duration { .now - origin }

    func sleep(for duration: Duration) async throws(StepError) {
        guard (try? await Task.sleep(for: duration)) != nil else {
            throw StepError(.cancelled, "the replica went away")
        }
    }

    func spawn(_ body: @escaping @Sendable () async -> Void) -> Task<Void, Never> {
        Task.detached(operation: body)
    }

    func random() -> UInt64 { .random(in: .min ... .max) }

    func log(_ message: String, isWarning: Bool) {
        guard let logger else {
            return Terminal.error("weed: \(Terminal.line(message))", isWarning ? .warning : .info)
        }
        if isWarning { logger.warning("\(message)") } else { logger.info("\(message)") }
    }

    /// Runs `body`, and blocks the command's thread until it finishes.
    func run<Value: Sendable>(_ body: @escaping @Sendable (LiveMirror) async throws -> Value)
        throws(CommandFailure) -> Value
    {
        try Work.run { () async throws(CommandFailure) in
            do { return try await body(self) } catch { throw CommandFailure(thrown: error) }
        }
    }
}
