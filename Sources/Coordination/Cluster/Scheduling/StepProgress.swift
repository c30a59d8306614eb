/// How far the servers are with the current step of a job.
package struct StepProgress: Sendable {
    private struct Sample {
        let share: Double
        let time: Duration
    }

    /// The time without progress after which the rate so far says nothing about the rest.
    private static let stallTime = Duration.seconds(10)

    /// The first and the latest report of each server that is still working, and when it last advanced.
    private var reports: [ServerKey: (first: Sample, last: Sample, advancedAt: Duration)] = [:]
    /// Whether a copy has arrived, and the figures are those of its check.
    package internal(set) var isChecking = false

    /// The part that the slowest server has done, from 0 to 1; `nil` until a server reports one.
    package var share: Double? { reports.values.map(\.last.share).min() }

    /// The time until the last server is done, at the rates so far; `nil` unless they are known.
    package var secondsLeft: UInt64? {
        var longest: Double?
        for (first, last, advancedAt) in reports.values where last.share > first.share {
            guard last.time - advancedAt < Self.stallTime || last.share == 1 else { return nil }
            let seconds = (last.time - first.time) / .seconds(1)
            longest = max(longest ?? 0, seconds * (1 - last.share) / (last.share - first.share))
        }
        return longest.map { UInt64(min($0, 1e9).rounded(.up)) }
    }

    /// Records a report; a smaller share than before means that the server has begun anew.
    mutating func record(_ share: Double, on server: ServerKey, now: Duration) {
        let sample = Sample(share: min(share, 1), time: now)
        let first = reports[server].flatMap { $0.last.share <= sample.share ? $0.first : nil }
        let advancedAt = reports[server].flatMap {
            $0.last.share == sample.share ? $0.advancedAt : nil
        }
        reports[server] = (first ?? sample, sample, advancedAt ?? now)
    }

    mutating func end(on server: ServerKey) { reports[server] = nil }
}
