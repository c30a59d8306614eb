import Replication
import Access
package import HTTPClient
package import Model
import Platform
import ReplicaControl
package import Sockets

/// Signs writes and deletes, and sends them to other volume servers.
package final class PeerClient: Sendable {
    let http: HTTPClient
    /// The client for leases, whose requests must not queue behind changes that wait for a disk.
    private let urgent: HTTPClient
    let loops: Loops
    private let access: AccessControl
    private let directories: Directories

    init(loops: Loops, access: AccessControl, directories: Directories) {
        self.loops = loops
        self.access = access
        self.directories = directories
        http = HTTPClient(loops: loops, dialsAdvertisedAddresses: true)
        urgent = HTTPClient(loops: loops, dialsAdvertisedAddresses: true)
    }

    func shutdown() {
        http.shutdown()
        urgent.shutdown()
    }

    /// Returns the token that lets this server change a file on a peer, or `nil` without a signing key.
    package func writeToken(_ id: FileID) -> String? {
        access.policy.writeTokens.sign(id.description, for: .server)
    }

    /// Asks another replica whether it would accept a change with the epoch and version in `stamp`.
    ///
    /// Changes nothing, and must be called on `loop`. `completion` also gets any transport error.
    func probe(
        _ peer: String, _ id: FileID, _ stamp: ChangeStamp, timeout: Duration? = nil,
        silenceTimeout: Duration?, on loop: Loop,
        _ completion: @escaping (ChangeOutcome<Void>, ClientError?) -> Void
    ) {
        let check = Mutation(.check, id)
        var request = MemberMessage.request(
            check, stamp, to: peer, token: writeToken(id), pool: directories.shared, on: loop)
        if let timeout { request.timeout = timeout }
        request.silenceTimeout = silenceTimeout
        http.send(request, on: loop) { result in
            let error: ClientError? = if case .failure(let error) = result { error } else { nil }
            completion(MemberMessage.outcome(of: result, for: check), error)
        }
    }

    /// Asks another member to confirm the replica of the server at `holder`; must be called on `loop`.
    func requestLease(
        on volume: VolumeID, for holder: String, from peer: String, on loop: Loop,
        _ completion: @escaping (LeaseGrant?) -> Void
    ) {
        let id = FileID(volume: volume, key: 1, cookie: 0)
        var request = LeaseMessage.request(id, for: holder, to: peer, token: writeToken(id))
        request.timeout = LeaseRequest.timeout
        request.silenceTimeout = .zero
        urgent.send(request, on: loop) {
            completion((try? $0.get()).flatMap(LeaseMessage.grant))
        }
    }

    /// Sends a write or delete to another server, either to forward it or to replicate it in
    /// compatibility mode.
    func send(_ message: ReplicaRequest, to address: String) async -> Result<
        ClientResponse, ClientError
    > {
        let token = writeToken(message.id)
        let pool = directories.readers(of: message.id.volume)
        return await call { message.request(to: address, token, pool, on: $0) }
    }

    /// Builds a request on an event loop and sends it from there.
    package func call(_ request: @escaping @Sendable (Loop) -> ClientRequest) async -> Result<
        ClientResponse, ClientError
    > {
        let loop = loops.next()
        return await withCheckedContinuation { continuation in
            loop.execute { [http] in
                http.send(request(loop), on: loop) { continuation.resume(returning: $0) }
            }
        }
    }
}
