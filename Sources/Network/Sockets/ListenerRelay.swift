package import Glibc
import Locks

/// Keeps a process's listening sockets where they are closed even if the process cannot end.
///
/// A thread that is stuck in a disk outlives SIGKILL, and keeps all descriptors of its process
/// open. A relay has the listening socket in a table of its own, and passes on each connection.
package struct ListenerRelay: Sendable {
    /// Takes a listening socket, and returns the socket on which its connections arrive, or -1.
    package typealias Start = @Sendable (CInt) -> CInt
    /// Returns the next connection and stores its peer, or returns -1 with `errno`.
    package typealias Receive =
        @Sendable (_ relay: CInt, _ waits: Bool, _ peer: inout sockaddr_storage) -> CInt

    private static let installed = Mutex<ListenerRelay?>(nil)

    private let start: Start
    private let receive: Receive

    /// Makes all later listeners use a relay, for which only the executable has the code.
    package static func install(start: @escaping Start, receive: @escaping Receive) {
        let relay = ListenerRelay(start: start, receive: receive)
        installed.withLock { $0 = relay }
    }

    /// Hands a listening socket to a relay; the result is `nil` if the caller still has it.
    static func adopt(_ listener: CInt) -> (relay: ListenerRelay, descriptor: CInt)? {
        guard let relay = installed.withLock({ $0 }) else { return nil }
        let descriptor = relay.start(listener)
        return descriptor < 0 ? nil : (relay, descriptor)
    }

    /// Returns the next connection, or -1 and an error as of `accept(2)`.
    func accept(from descriptor: CInt, waits: Bool) -> (socket: CInt, error: CInt, PeerName) {
        var peer = sockaddr_storage()
        let socket = receive(descriptor, waits, &peer)
        let error = errno
        return (socket, error, PeerName(peer))
    }
}
