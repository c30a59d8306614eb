/// The memory with which a transfer works on further chunks at once, while its gateway has room.
///
/// No transfer depends on it: without a loan, each takes one chunk at a time.
package protocol SpareMemory: Sendable {
    /// Returns a loan, or `nil` if the memory is needed elsewhere; never waits.
    func lend(_ bytes: UInt64, to direction: MemoryLoan.Direction) -> MemoryLoan?
}

/// Memory that returns to its lender when the last holder releases it.
package final class MemoryLoan: Sendable {
    package enum Direction: Sendable { case upload, download }

    private let giveBack: @Sendable () -> Void

    package init(givingBack giveBack: @escaping @Sendable () -> Void) { self.giveBack = giveBack }

    deinit { giveBack() }
}
