import Access
import Log
import Model
import RPC
import Sockets
import Synchronization
import WireMessages

/// Servers and clients of these tests.
enum Quiet {
    /// Starts a server on 127.0.0.1.
    ///
    /// Without a port it takes one that the system does not hand out to connections by itself: a
    /// test can then be sure to get it again.
    static func serve(
        _ service: any RPCService, port: Int? = nil, maxRequestBytes: Int = 64 << 20
    ) async throws -> RPCServer {
        for _ in 0..<100 {
            do {
                return try await RPCServer.start(
                    host: "127.0.0.1", port: port ?? Int.random(in: 12_000..<32_000),
                    services: [service], loops: .shared, maxRequestBytes: maxRequestBytes,
                    logger: .silent)
            } catch {
                if port != nil { throw error }
            }
        }
        return try await RPCServer.start(
            host: "127.0.0.1", port: 0, services: [service], loops: .shared,
            maxRequestBytes: maxRequestBytes, logger: .silent)
    }

    /// An address whose gRPC port is `grpcPort`.
    static func address(_ grpcPort: Int, port: Int = 9333) -> PeerAddress {
        PeerAddress(host: "127.0.0.1", port: port, grpcPort: grpcPort)
    }
}

/// A master with a few methods whose answers tests choose.
struct SmallMaster: RPCService {
    var assigned: @Sendable (MasterPb_AssignRequest) async throws -> MasterPb_AssignResponse = {
        _ in .init()
    }

    func register(in routes: inout RPCRoutes) {
        routes.unary(MasterPb_Seaweed.assign) { request, _ in try await assigned(request) }
        routes.bidirectional(MasterPb_Seaweed.streamAssign) { requests, responses, _ in
            for try await one in requests { try await responses.write(try await assigned(one)) }
        }
        routes.serverStreaming(MasterPb_Seaweed.volumeListStream) { _, _, _ in
            throw RPCError(code: .notFound, message: "nothing to list")
        }
    }
}

/// A count that several threads change.
final class Count: Sendable {
    private let value = Atomic(0)

    @discardableResult
    func add(_ difference: Int = 1) -> Int {
        value.add(difference, ordering: .relaxed).newValue
    }

    var current: Int { value.load(ordering: .relaxed) }
}

/// Waits until something is so; the test's time limit bounds it.
func until(_ condition: () -> Bool) async {
    while !condition(), (try? await Task.sleep(for: .milliseconds(5))) != nil {}
}

/// A service whose methods all need a permission that callers have while `isAdmitted` says so.
struct Gated: RPCService {
    private let service: any RPCService
    private let isAdmitted: @Sendable () -> Bool

    init(_ service: any RPCService, isAdmitted: @escaping @Sendable () -> Bool) {
        self.service = service
        self.isAdmitted = isAdmitted
    }

    func register(in routes: inout RPCRoutes) {
        routes.gate = RPCGate(refusal: { _, _ in
            isAdmitted() ? nil : RPCError(code: .permissionDenied, message: "not in -whiteList")
        })
        routes.requiring(.admin, service.register)
    }
}
