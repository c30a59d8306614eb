import ReplicaControl
import Synchronization

/// Shares the link among transfers, in their order of arrival.
///
/// It limits their rate, and also their number: on a link that is slower than the limit, many
/// transfers at once would all time out.
final class Throttle: Sendable {
    private static let windows = 1...32
    /// A transfer that is faster than this widens the window, and a slower one halves it.
    private static let expectedTime = Duration.seconds(1)...Duration.seconds(4)
    private static let burst = Duration.milliseconds(250)

    private struct State {
        var waiting: [Int] = []
        var tickets = 0, active = 0, window = 8
        /// When the bytes so far will have been paid for.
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

    private func cost(_ bytes: Int) -> Duration {
        bytesPerSecond > 0 ? .seconds(Double(bytes) / bytesPerSecond) : .zero
    }

    /// Runs a transfer when it is its turn; `body` returns the true number of bytes.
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
                // Only the first in line may use up the rate, so that none can starve.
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
