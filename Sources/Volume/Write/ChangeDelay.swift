import HTTPServer

/// A wait of a client's change before it is submitted.
///
/// A client that has given up may overwrite or delete the file, and the earlier change must not undo that.
struct ChangeDelay: Sendable {
    /// Until then a client that only closed its sending side is still served.
    private static let grace = Duration.seconds(1)
    /// A client can also give up unnoticed, behind a partition or a proxy.
    private static let limit = Duration.seconds(30)

    static let refusal = ChangeError.busy("the change has waited too long, try again")

    var start = ContinuousClock.now

    var isOverdue: Bool { .now - start > ChangeDelay.limit }

    /// Whether the change has to be dropped; called on the exchange's event loop.
    func isAbandoned(_ exchange: Exchange) -> Bool {
        .now - start > ChangeDelay.grace && (isOverdue || exchange.mayBeAbandoned)
    }
}
