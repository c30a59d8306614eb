/// The subjects of a kind of event that has happened in the last five minutes, for status.
struct RecentEvents<Subject: Hashable & Sendable>: Sendable {
    private static var memorySeconds: UInt64 { 300 }
    /// The maximum number of subjects; status names only a few anyway.
    private static var limit: Int { 64 }

    private var times: [Subject: UInt64] = [:]

    /// Notes an event in the Unix second `now`.
    mutating func note(_ subject: Subject, now: UInt64) {
        if times[subject] == nil, times.count >= Self.limit,
            let oldest = times.min(by: { $0.value < $1.value })
        {
            times[oldest.key] = nil
        }
        times[subject] = now
    }

    func subjects(now: UInt64) -> [Subject] {
        times.filter { now >= $0.value && now - $0.value < Self.memorySeconds }.map(\.key)
    }
}
