import Flags
import Raft

/// The flags for Raft timing, and for delaying the upgrade of the masters' state format.
struct RaftFlags {
    let prefix: String
    let electionTimeout: String?
    let heartbeatInterval: String?
    let holdsUpgrade: Bool

    init(_ flags: FlagReader, prefix: String) {
        self.prefix = prefix
        electionTimeout = flags.optional(
            prefix + "electionTimeout",
            "Raft election timeout; raised automatically on slow disks and networks. Default: 300ms."
        )
        heartbeatInterval = flags.optional(
            prefix + "heartbeatInterval",
            "Raft heartbeat interval, at most a third of the election timeout. Default: 50ms.")
        holdsUpgrade = flags.isOn(
            "holdUpgrade",
            "Keep the masters' state in the format of the previous release, so that it can be "
                + "installed again."
        )
    }
}

extension RaftSettings {
    /// Validates the flags and derives the election timeout and heartbeat interval.
    ///
    /// The interval is at most a third of the timeout, so one late packet cannot cause an election.
    init(_ flags: RaftFlags) throws {
        self.init()
        holdsUpgrade = flags.holdsUpgrade
        func read(_ text: String?, _ name: String, least: Double) throws -> Milliseconds? {
            guard let text else { return nil }
            guard let time = RaftSettings.milliseconds(text),
                (least...3_600_000).contains(time)
            else {
                throw UsageError(
                    "-\(flags.prefix)\(name)=\(text) is not a duration from \(Int(least))ms to 1h, "
                        + "such as 300ms or 10s")
            }
            return Milliseconds(time)
        }
        let timeout = try read(flags.electionTimeout, "electionTimeout", least: 30)
        let interval = try read(flags.heartbeatInterval, "heartbeatInterval", least: 1)
        electionTimeout = timeout ?? max(electionTimeout, 6 * (interval ?? heartbeat))
        heartbeat = min(interval ?? heartbeat, electionTimeout / 3)
        // Ticks are most of an idle master's work, and two for each heartbeat keep it regular.
        tick = min(max(tick, heartbeat / 2), RaftSettings.defaultHeartbeat / 2)
    }

    /// Parses a duration in SeaweedFS's flag syntax, such as `300ms`, `1.5s` or `1m30s`.
    private static func milliseconds(_ text: String) -> Double? {
        let units: [Substring: Double] = [
            "ns": 1e-6, "us": 1e-3, "µs": 1e-3, "ms": 1, "s": 1000, "m": 60_000, "h": 3_600_000,
        ]
        var rest = text[...]
        var sum = 0.0
        repeat {
            let number = rest.prefix { $0.isNumber || $0 == "." }
            let unit = rest.dropFirst(number.count).prefix { $0.isLetter }
            guard let value = Double(number), let factor = units[unit] else { return nil }
            sum += value * factor
            rest = rest.dropFirst(number.count + unit.count)
        } while !rest.isEmpty
        return sum
    }
}
