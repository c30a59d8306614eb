/// Decides when a tiered replica's objects are checked, which costs requests.
package struct CheckSchedule: Sendable {
    /// What a server tells the schedule once a second.
    package struct Tick: Sendable {
        let now: Duration
        /// Every volume is checked when the bucket changes.
        package var bucket: String?
        /// The probe, and volumes with a fault or a warning, are checked when any setting changes.
        package var settingsVersion = 0
        /// Whether the volume is its server's probe, which notices a revoked key without any reads.
        package var isProbe = false

        package init(now: Duration) { self.now = now }
    }

    enum Condition {
        case sound
        case warned
        /// The store has returned wrong bytes for a file, which every check downloads again.
        case changed
        case failing
    }

    private static let day = Duration.seconds(86_400)
    /// The requests that the checks of all replicas of a sound volume may make in a day.
    private static let dailyRequests = 10
    private static let keysPerListing: UInt64 = 1000
    private static let probeInterval = Duration.seconds(300)
    private static let firstPause = Duration.seconds(10)
    private static let longestFailingPause = Duration.seconds(60)

    private var last: Tick?
    private var lastCondition = Condition.sound
    private var pause = firstPause
    private var isChecking = false

    /// Returns the time between two checks of a sound replica.
    static func interval(objects: UInt64, replicas: Int) -> Duration {
        let requests = Int((objects + keysPerListing - 1) / keysPerListing) + 1
        return max(day, day * replicas * requests / dailyRequests)
    }

    /// Returns whether a check is due; if so, no other begins until ``end()``.
    mutating func begin(_ tick: Tick, _ condition: Condition, usual: Duration) -> Bool {
        guard !isChecking else { return false }
        if exchange(&lastCondition, with: condition) != condition { pause = Self.firstPause }
        if let last {
            let interval =
                switch condition {
                case .sound: tick.isProbe ? Self.probeInterval : usual
                case .warned: tick.isProbe ? min(pause, Self.probeInterval) : pause
                case .changed: pause
                case .failing: min(pause, Self.longestFailingPause)
                }
            let hasNewSettings =
                last.settingsVersion != tick.settingsVersion
                && (tick.isProbe || condition != .sound)
            guard hasNewSettings || last.bucket != tick.bucket || tick.now - last.now >= interval
            else { return false }
            pause = min(usual, pause * 2)
        }
        last = tick
        isChecking = true
        return true
    }

    mutating func end() { isChecking = false }
}
