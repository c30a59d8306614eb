import Access
import HTTPClient
import Model
import Platform
import Sockets

/// Signs writes and deletes, and sends them to other volume servers.
final class PeerClient: Sendable {
    let http: HTTPClient
    let loops: Loops
    private let access: AccessControl
    private let directories: Directories

    init(loops: Loops, access: AccessControl, directories: Directories) {
        self.loops = loops
        self.access = access
        self.directories = directories
        http = HTTPClient(loops: loops)
    }

    /// Returns the token that lets this server change a file on a peer, or `nil` without a signing key.
    func writeToken(_ id: FileID) -> String? {
        access.policy.writeTokens.sign(id.description, for: .server)
    }

    /// Sends a change that carries no epoch.
    func send(_ message: ReplicaRequest, to address: String) async -> Result<
        ClientAnswer, ClientError
    > {
        let token = writeToken(message.id)
        let pool = directories.pool(\.disk, of: message.id.volume)
        return await call { message.request(to: address, token, pool, on: $0) }
    }

    /// Builds a request on an event loop and sends it from there.
    func call(_ request: @escaping @Sendable (Loop) -> ClientRequest) async -> Result<
        ClientAnswer, ClientError
    > {
        let loop = loops.next()
        return await withCheckedContinuation { continuation in
            loop.execute { [http] in
                http.send(request(loop), on: loop) { continuation.resume(returning: $0) }
            }
        }
    }
}
