import Locks

/// The `host:port` at which peers reach this server; empty until the port is bound.
final class OwnAddress: Sendable {
    private let address = Mutex("")

    var url: String {
        get { address.withLock { $0 } }
        set { address.withLock { $0 = newValue } }
    }
}
