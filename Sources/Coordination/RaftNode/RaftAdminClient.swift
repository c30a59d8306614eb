public import Raft
import Sockets

/// The client with which command-line tools send Raft membership requests to a running master.
public enum RaftAdminClient {
    /// The timeout for listing the members.
    public static let timeout = Duration.seconds(15)
    /// The timeout for a change, which waits for disk writes; it exceeds the masters' own timeouts.
    public static let changeTimeout = Duration.seconds(35)

    /// Sends a request to the master at `host:port`, which forwards it to the leader if necessary.
    ///
    /// - Throws: If the connection fails, is rejected or times out.
    public static func send(
        _ request: AdminRequest, to address: String
    ) async throws -> AdminResponse {
        let hello = Hello(
            node: UInt64.random(in: 1 ... .max), boot: UInt64.random(in: 1 ... .max),
            phase: .blank, advertise: "")
        let question = Frame(kind: .adminRequest, payload: [0] + request.encoded)
        let timeout = request == .list ? RaftAdminClient.timeout : changeTimeout
        let loop = Loops.shared.next()
        let result = await withCheckedContinuation { waiting in
            loop.execute {
                OneShotRequest.ask(address, as: hello, question, on: loop, timeout: timeout) {
                    waiting.resume(returning: $0)
                }
            }
        }
        return AdminResponse(from: try result.get())
    }
}
