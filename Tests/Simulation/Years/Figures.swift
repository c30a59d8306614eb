import Model

/// What runs cost in space and volumes in the steady state.
struct Figures: Sendable, CustomStringConvertible {
    /// A ratio over the samples of one run, and the worst of those ratios over all runs.
    private struct Ratio {
        var amount = 0.0
        var base = 0.0
        var worst = 0.0
        var runs = 0
        var runsAboveTarget = 0

        mutating func add(_ run: Ratio, target: Double) {
            guard run.base > 0 else { return }
            amount += run.amount / run.base
            base += 1
            runs += 1
            worst = max(worst, run.amount / run.base)
            if run.amount / run.base > target { runsAboveTarget += 1 }
        }

        func text(_ name: String, target: Double) -> String {
            func shown(_ value: Double) -> Double { (value * 100).rounded() / 100 }
            return "\(name): \(shown(amount / max(1, base))) on average, at most \(shown(worst)), "
                + "above \(target) in \(runsAboveTarget) of \(runs) runs"
        }
    }

    private var expired = Ratio()
    private var fastDisks = Ratio()
    private var slowVolumes = Ratio()

    /// Adds the present state of a cluster to the figures of its run.
    mutating func sample(_ cluster: ModelCluster, _ scenario: Scenario) {
        for users in scenario.users where !users.isSlow {
            let replicas = cluster.sortedVolumes.filter { $0.users.name == users.name }.map {
                $0.replicas[0]
            }
            if users.end == .volumeTTL || users.end == .fileTTL {
                expired.amount += Double(replicas.reduce(0) { $0 + $1.expired } * users.fileSize)
                expired.base += Double(replicas.reduce(0) { $0 + $1.volume.liveBytes })
            }
            guard let age = users.rule.moveAfterSeconds else { continue }
            let fast = replicas.filter { $0.disk.hardware.type == "ssd" }
            let volume = VacuumReserve.volumeSize(onDiskOf: fast.first?.disk.hardware.size ?? 0)
            let bytes = fast.reduce(0) { $0 + $1.size }
            let young = replicas.reduce(0) { $0 + $1.volume.liveFiles(since: cluster.now - age) }
            fastDisks.amount += Double(bytes - min(bytes, volume, Scenario.volumeSizeLimit))
            fastDisks.base += Double(young * users.fileSize)
        }
    }

    /// Counts the volumes that a collection with one file a day has gained, if it has a life cycle.
    mutating func countSlowVolumes(_ cluster: ModelCluster, _ scenario: Scenario) {
        guard let users = scenario.users.first(where: \.isSlow),
            users.rule.hasLifeCycle || !users.ttl.isNone
        else { return }
        // A collection needs its first volume in any case.
        slowVolumes.amount = Double(
            cluster.volumes.values.count { $0.users.name == users.name } - 1)
        slowVolumes.base = Double(scenario.duration) / Double(365 * day)
    }

    mutating func add(_ run: Figures) {
        expired.add(run.expired, target: 0.25)
        fastDisks.add(run.fastDisks, target: 1.5)
        slowVolumes.add(run.slowVolumes, target: 4)
    }

    var description: String {
        [
            expired.text("expired bytes per live byte", target: 0.25),
            fastDisks.text("bytes on SSDs, less one volume, per young byte", target: 1.5),
            slowVolumes.text("volumes per year for one file a day", target: 4),
        ].joined(separator: "\n")
    }
}
