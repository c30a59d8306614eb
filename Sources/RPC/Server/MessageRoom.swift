internal import Synchronization

/// Bytes of all buffered requests of one server: a message of a stream until it is complete, the request
/// of any other method until it is answered.
///
/// When they are too many, the connection that holds the most loses its calls.
final class MessageRoom: Sendable {
    /// Bytes at most.
    static let limit = 256 << 20

    /// What whoever loses a message hears.
    static let refusal = RPCError(
        code: .resourceExhausted,
        message:
            "in-flight requests exceed \(limit) bytes, and this connection holds the most: send "
            + "fewer at a time")

    private struct Holder {
        var bytes = 0
        let end: @Sendable () -> Void
    }

    private struct State {
        var total = 0
        var holders: [ObjectIdentifier: [ObjectIdentifier: Holder]] = [:]
        var sums: [ObjectIdentifier: Int] = [:]
    }

    private let state = Mutex(State())

    /// Notes that a message has so many bytes by now; `false` when they are too many.
    ///
    /// `end` is called when the message has to go later, for one of another connection.
    func hold(
        _ bytes: Int, of message: ObjectIdentifier, on connection: ObjectIdentifier,
        end: @escaping @Sendable () -> Void
    ) -> Bool {
        let victims = state.withLock { state -> [@Sendable () -> Void]? in
            let known = state.holders[connection]?[message]
            let grown = bytes - (known?.bytes ?? 0)
            state.total += grown
            state.sums[connection, default: 0] += grown
            state.holders[connection, default: [:]][message] = Holder(
                bytes: bytes, end: known?.end ?? end)
            guard state.total > MessageRoom.limit,
                let largest = state.sums.max(by: { $0.value < $1.value })?.key
            else { return [] }
            if largest == connection { return nil }
            return state.holders[largest]?.values.map(\.end) ?? []
        }
        for end in victims ?? [] { end() }
        return victims != nil
    }

    /// The message is whole, or given up.
    func release(_ message: ObjectIdentifier, on connection: ObjectIdentifier) {
        state.withLock { state in
            guard let holder = state.holders[connection]?.removeValue(forKey: message)
            else {
                return
            }
            state.total -= holder.bytes
            state.sums[connection, default: 0] -= holder.bytes
            if state.holders[connection]?.isEmpty != false {
                state.holders[connection] = nil
                state.sums[connection] = nil
            }
        }
    }
}
