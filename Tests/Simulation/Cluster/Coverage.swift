/// How often each situation came up, and which disturbances met which steps of jobs.
struct Coverage: Sendable, CustomStringConvertible {
    private(set) var counts: [String: Int] = [:]
    /// By disturbance, then by step.
    private(set) var meetings: [Disturbance: [String: Int]] = [:]
    /// The seeds that needed each excuse.
    private(set) var excusedSeeds: [Excuse: Set<UInt64>] = [:]
    /// How often each excuse was applied to a key.
    private(set) var excusedKeys: [Excuse: Int] = [:]

    mutating func note(_ excuse: Excuse, in seed: UInt64) {
        excusedSeeds[excuse, default: []].insert(seed)
        excusedKeys[excuse, default: 0] += 1
    }

    /// The excuses that more seeds or keys needed than their bounds allow.
    var overusedExcuses: [Excuse] {
        Excuse.allCases.filter {
            let bound = $0.bound(among: counts["seeds"] ?? 0)
            return (excusedSeeds[$0]?.count ?? 0) > bound
                || (excusedKeys[$0] ?? 0) > bound * Excuse.keysPerSeed
        }
    }

    mutating func count(_ name: String, _ amount: Int = 1) { counts[name, default: 0] += amount }

    mutating func count(_ disturbance: Disturbance, during step: String) {
        meetings[disturbance, default: [:]][step, default: 0] += 1
    }

    mutating func add(_ other: Coverage) {
        counts.merge(other.counts, uniquingKeysWith: +)
        excusedSeeds.merge(other.excusedSeeds) { $0.union($1) }
        excusedKeys.merge(other.excusedKeys, uniquingKeysWith: +)
        meetings.merge(other.meetings) { $0.merging($1, uniquingKeysWith: +) }
    }

    /// The names of all steps, also of one that ``StepKind`` lacks.
    var steps: [String] {
        let known = StepKind.allCases.map(\.rawValue)
        return known + Set(meetings.values.flatMap(\.keys)).subtracting(known).sorted()
    }

    /// The pairs of a fault and a step that could have met, and never did.
    func unmet(inErasure: Bool) -> [String] {
        (Disturbance.faults + (inErasure ? Disturbance.shardFaults : [])).flatMap { fault in
            steps.filter { name in
                let step = StepKind(rawValue: name)
                return meetings[fault]?[name] == nil && (step?.isErasure == true) == inErasure
                    && step.map(fault.canMeet) ?? true
            }.map { "\(fault) during \($0)" }
        }
    }

    var description: String {
        func padded(_ text: String, _ width: Int) -> String {
            text + String(repeating: " ", count: max(1, width - text.count))
        }
        let rows = Disturbance.allCases.map { disturbance in
            padded("\(disturbance)", 20)
                + steps.map { padded("\(meetings[disturbance]?[$0] ?? 0)", $0.count + 2) }
                .joined()
        }
        let totals = counts.sorted { $0.key < $1.key }.map { "\($0) \($1)" }.joined(separator: ", ")
        let head = padded("", 20) + steps.joined(separator: "  ")
        let excuses = Excuse.allCases.compactMap { excuse in
            excusedSeeds[excuse].map {
                "excused: \(excuse.rawValue) for \(excusedKeys[excuse] ?? 0) keys "
                    + "in \($0.count) seeds of at most "
                    + "\(excuse.bound(among: counts["seeds"] ?? 0)), first \($0.sorted().prefix(3))"
            }
        }
        return ([totals] + excuses + [head] + rows).joined(separator: "\n")
    }
}
