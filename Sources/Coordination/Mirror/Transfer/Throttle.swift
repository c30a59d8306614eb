import ReplicaControl
import Locks

/// Shares the link between the sites among transfers, in their order of arrival.
///
/// It limits their rate, and also their number, which is called the window. On a link that is
/// slower than the rate limit, many transfers at once would all time out.
final class Throttle: Sendable {
    private static let windows = 1...32
    /// The usual duration of a transfer; a faster one widens the window, and a slower one halves
    /// it.
    private static let expectedTime = Duration.seconds(1)...Duration.seconds(4)
    /// How much unused rate an idle link saves up.
    private static let burst = Duration.milliseconds(250)

    private struct State {
        /// The tickets of the waiting transfers, in their order of arrival.
        var waiting: [Int] = []
        /// The number of the last ticket that was given out.
        var tickets = 0
        /// The number of transfers under way.
        var active = 0
        var window = 8
        /// The time until which the transfers so far use up the rate.
        var paidAt: Duration
        var transferred: UInt64 = 0
    }

    let environment: any MirrorEnvironment
    private let bytesPerSecond: Double
    private let state: Mutex<State>

    /// Creates a throttle; a rate of 0 is unlimited.
    init(bytesPerSecond: Double, _ environment: any MirrorEnvironment) {
        self.bytesPerSecond = bytesPerSecond
        self.environment = environment
        state = Mutex(State(paidAt: environment.now))
    }

    /// The bytes of all transfers that have succeeded.
    var transferred: UInt64 { state.withLock { $0.transferred } }

    /// Returns for how long so many bytes use up the rate.
    private func cost(_ bytes: Int) -> Duration {
        bytesPerSecond > 0 ? .seconds(Double(bytes) / bytesPerSecond) : .zero
    }

    /// Waits for the turn of a transfer of about `estimate` bytes, and runs it; `body` returns the
    /// true number.
    func run(estimate: Int, _ body: () async throws(StepError) -> Int) async throws(StepError) {
        try await admit(estimate)
        let began = environment.now
        var bytes = estimate
        var isLost = false
        defer {
            let time = environment.now - began
            state.withLock { [bytes, isLost] state in
                state.active -= 1
                state.paidAt += cost(bytes - estimate)
                if isLost || time > Self.expectedTime.upperBound {
                    state.window = max(Self.windows.lowerBound, state.window / 2)
                } else if time < Self.expectedTime.lowerBound, !state.waiting.isEmpty {
                    state.window = min(Self.windows.upperBound, state.window + 1)
                }
            }
        }
        do {
            bytes = try await body()
            state.withLock { [bytes] in $0.transferred += UInt64(bytes) }
        } catch {
            isLost = error.kind == .unreachable
            throw error
        }
    }

    /// Waits until the window and the rate allow another transfer.
    private func admit(_ estimate: Int) async throws(StepError) {
        let ticket = state.withLock { state in
            state.tickets += 1
            state.waiting.append(state.tickets)
            return state.tickets
        }
        defer { state.withLock { $0.waiting.removeAll { $0 == ticket } } }
        while true {
            let now = environment.now
            let place = state.withLock { state -> Int? in
                let place = state.waiting.firstIndex(of: ticket) ?? 0
                // Only the first in line may use the last of the rate, so that later ones cannot
                // starve it.
                let reserve = place == 0 ? .zero : Self.burst / 2
                guard state.active + place < state.window, state.paidAt + reserve <= now else {
                    return place
                }
                state.active += 1
                state.paidAt = max(state.paidAt, now - Self.burst) + cost(estimate)
                return nil
            }
            guard let place else { return }
            try await environment.sleep(for: .milliseconds(10 + place))
        }
    }
}
