public import Raft
import Sockets

/// Asks a running master as the command line does.
public enum RaftAdminClient {
    /// Time for the list of members.
    public static let timeout = Duration.seconds(15)
    /// Time for a change, which waits for the masters' disks; longer than any master waits itself.
    public static let changeTimeout = Duration.seconds(35)

    /// Asks the master at `host:port`; it asks the leader if it is none itself.
    ///
    /// Throws what the connection threw, in words.
    public static func send(
        _ request: AdminRequest, to address: String
    ) async throws -> AdminAnswer {
        let hello = Hello(
            node: UInt64.random(in: 1 ... .max), boot: UInt64.random(in: 1 ... .max),
            phase: .blank, advertise: "")
        let question = Frame(kind: .adminRequest, payload: [0] + request.encoded)
        let timeout = request == .list ? RaftAdminClient.timeout : changeTimeout
        let loop = Loops.shared.next()
        let result = await withCheckedContinuation { waiting in
            loop.execute {
                Inquiry.ask(address, as: hello, question, on: loop, timeout: timeout) {
                    waiting.resume(returning: $0)
                }
            }
        }
        return AdminAnswer(from: try result.get())
    }
}
