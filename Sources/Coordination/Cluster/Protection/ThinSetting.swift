import Allocation
import Model
import ReplicaControl

/// Chooses a replication setting with which a volume's thin replicas tolerate as many failures as
/// its shards.
///
/// The thin replicas hold the index, so the shards alone cannot serve files.
struct ThinSetting {
    /// The numbers of thin replicas that the leader chooses if it has the servers.
    static let usualCopies = 3...5

    private let current: ReplicaPlacement
    /// The operator's setting, which is the minimum spread over data centers, racks and servers.
    private let asked: ReplicaPlacement
    private let domain: FailureDomain
    private let shards: Protection

    init(_ row: VolumeRow, shards: Protection, domain: FailureDomain? = nil) {
        // An encode may raise the setting, and then saves the operator's in `plainReplication`. The
        // saved setting applies unless the current one has since been lowered below it.
        let plain = row.encodings.plainReplication ?? row.replication
        current = row.replication
        asked = row.replication.covers(plain) ? plain : row.replication
        self.shards = shards
        self.domain = domain ?? row.encodings.domain
    }

    /// The number of replicas that outlasts the server failures that the shards tolerate, limited
    /// to between two and five.
    private var neededCopies: Int {
        min(max(shards.servers, 1) + 1, ThinSetting.usualCopies.upperBound)
    }

    /// Returns four measures of how much less protection a setting gives than the shards.
    ///
    /// In order of importance, they count a failure domain that is too narrow, missing replicas, a
    /// missing second data center, and missing racks. Only the first two are requirements.
    private func shortfall(of setting: ReplicaPlacement) -> [Int] {
        let centers = Int(setting.otherDataCenters)
        let racks = Int(setting.otherRacks)
        return [
            FailureDomain(setting) < domain ? 1 : 0, neededCopies - setting.copies,
            min(shards.dataCenters, 1) - centers,
            min(shards.racks, neededCopies - 1) - centers - racks,
        ].map { max(0, $0) }
    }

    /// Whether no setting could protect the volume better, which needs no look at the servers.
    var isSufficient: Bool { shortfall(of: current).allSatisfy { $0 == 0 } }

    func isStronger(_ setting: ReplicaPlacement) -> Bool {
        shortfall(of: setting).lexicographicallyPrecedes(shortfall(of: current))
    }

    /// Returns whether `setting` is worse than `other` in its failure domain, or else in its number
    /// of missing replicas.
    func isWeaker(_ setting: ReplicaPlacement, than other: ReplicaPlacement) -> Bool {
        shortfall(of: other).prefix(2).lexicographicallyPrecedes(shortfall(of: setting).prefix(2))
    }

    /// Returns the strongest setting that the servers can satisfy, with as few moves as possible.
    func best(members: [Location], others: [Location]) -> ReplicaPlacement? {
        let most = max(neededCopies, ThinSetting.usualCopies.lowerBound, current.copies)
        let settings = (1...UInt8.max).map(ReplicaPlacement.init(stored:)).filter {
            $0.copies <= most && $0.covers(asked)
        }
        var best: (rank: [Int], setting: ReplicaPlacement)?
        // A setting is relative to the rack of the first replica, so the search tries each rack.
        for main in Set(members + others) {
            let all = Neighborhood(of: main, members + others)
            let held = Neighborhood(of: main, members)
            for setting in settings where setting.fit(all) == setting.copies {
                let changes = setting == current ? 0 : 1
                // The lowest rank wins. Among equal shortfalls, the rank prefers more replicas,
                // then more members that can stay, then the current setting. The stored byte breaks
                // any remaining tie.
                let rank =
                    shortfall(of: setting) + [
                        -setting.copies, -setting.fit(held), changes, -Int(setting.stored),
                    ]
                if best.map({ rank.lexicographicallyPrecedes($0.rank) }) ?? true {
                    best = (rank, setting)
                }
            }
        }
        return best?.setting
    }
}

extension ReplicaSet {
    /// Whether the thin replicas tolerate fewer failures than the shards, although the servers that
    /// hold the shards and replicas could satisfy a stronger setting.
    var hasTooFewThinReplicas: Bool {
        guard let base = base?.shards, base.isComplete, !members.isEmpty else { return false }
        let choice = ThinSetting(row, shards: base.protection)
        guard !choice.isSufficient else { return false }
        var others: [ServerKey: Location] = [:]
        for shard in base.intact { others[shard.server.key] = shard.server.location }
        for member in members { others[member.server.key] = nil }
        let best = choice.best(
            members: members.map(\.server.location), others: Array(others.values))
        return best.map { choice.isWeaker(row.replication, than: $0) } ?? false
    }
}
