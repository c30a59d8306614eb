import Glibc

/// Disables the packet pacing of BBR congestion control for loopback connections.
///
/// Pacing has no benefit on loopback, and makes a large response cost 50% more CPU time. A
/// connection inherits its listening socket's algorithm, and cannot stop pacing once it has
/// started. The listening socket therefore uses Reno, and remote connections are switched back to
/// BBR.
struct Pacing {
    /// The name of the system's default congestion control algorithm.
    private let usual: [CChar]

    /// Disables pacing for connections accepted from `listener`; returns `nil` if nothing changed.
    static func stop(on listener: CInt) -> Pacing? {
        var name = [CChar](repeating: 0, count: 16)
        var length = socklen_t(name.count)
        guard
            unsafe getsockopt(listener, CInt(IPPROTO_TCP), TCP_CONGESTION, &name, &length) == 0,
            // The other algorithms do not pace.
            unsafe strcmp(name, "bbr") == 0,
            // Reno is always available and needs no privileges.
            set("reno".utf8CString.dropLast(), on: listener)
        else { return nil }
        return Pacing(usual: name)
    }

    /// Restores the default algorithm on an accepted socket.
    func resume(on socket: CInt) { _ = Pacing.set(usual.prefix { $0 != 0 }, on: socket) }

    private static func set(_ name: ArraySlice<CChar>, on socket: CInt) -> Bool {
        unsafe name.withUnsafeBufferPointer {
            unsafe setsockopt(
                socket, CInt(IPPROTO_TCP), TCP_CONGESTION, $0.baseAddress, socklen_t($0.count)) == 0
        }
    }
}
