import Needles
import ReplicaControl
import Locks

/// Reports the progress of one operation, keeps it within the maintenance rate, and stops it.
final class ShardProgress: Sendable {
    private let report: @Sendable (UInt64) throws(StepError) -> Void
    private let state: Mutex<(pacer: Pacer, bytes: UInt64, stop: StepError?)>

    /// Creates a tracker; `report` stops the operation by throwing.
    init(
        _ maintenance: MaintenanceBudget?,
        report: @escaping @Sendable (UInt64) throws(StepError) -> Void
    ) {
        self.report = report
        state = Mutex((Pacer(maintenance), 0, nil))
    }

    /// Why the operation is to stop, or `nil` while it may go on.
    var stop: StepError? { state.withLock { $0.stop } }

    /// Asks the caller whether to stop; unlike `advance`, any thread may do so.
    var isCancelled: Bool { (try? report(state.withLock { $0.bytes })) == nil }

    /// Reports that `bytes` of the base are done, and pauses for `cost` bytes of I/O.
    ///
    /// The cost defaults to the growth of `bytes`.
    func advance(to bytes: UInt64, cost: Int? = nil) throws(StepError) {
        var next = state.withLock { $0 }
        var pacer = next.pacer
        let done = max(bytes, next.bytes)
        func isStopped() -> Bool {
            do { try report(done) } catch { next.stop = error }
            return next.stop != nil
        }
        if !isStopped() { pacer.pay(cost ?? Int(done - next.bytes), unless: isStopped) }
        state.withLock { [pacer, stop = next.stop] in $0 = (pacer, done, stop) }
        if let stop = next.stop { throw stop }
    }
}
