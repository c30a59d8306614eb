import Locks

/// The memory budget for all buffered requests of one server.
///
/// A message of a streaming call is charged to the budget until it has fully arrived. Any other
/// request is charged until the server has responded to it. When the budget is exceeded, the server
/// fails calls on the connection that uses the most memory.
final class RequestMemoryBudget: Sendable {
    /// The budget in bytes.
    static let limit = 256 << 20

    /// The error for a call that is rejected or evicted.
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

    /// Charges a message's current size to the budget; returns `false` if it must be rejected.
    ///
    /// `end` is called to fail the message's call if its memory is later needed for another
    /// connection.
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
            guard state.total > RequestMemoryBudget.limit,
                let largest = state.sums.max(by: { $0.value < $1.value })?.key
            else { return [] }
            if largest == connection { return nil }
            return state.holders[largest]?.values.map(\.end) ?? []
        }
        for end in victims ?? [] { end() }
        return victims != nil
    }

    /// Returns a message's bytes to the budget.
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
