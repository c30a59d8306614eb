import Allocation
import BucketMessages
import Cluster
import Master
import Metrics
import Model
import ReplicaControl

/// Decides which buckets have which issue, for the report, the status page and the metrics.
struct BucketHealth {
    /// The raw values are labels of a metric.
    enum Issue: String, CaseIterable {
        case namesUnavailable, namesDuplicated, namesMissing, descriptorMissing, dataMissing
        /// The names have two replicas, although the servers allow three.
        case namesWithoutSpare
        case sweepWaiting, sweepOverdue

        /// The issue in a few words, for the status page.
        var text: String {
            switch self {
            case .namesUnavailable: "its names are unavailable"
            case .namesDuplicated: "it has two names volumes"
            case .namesMissing: "its names are missing"
            case .descriptorMissing: "its descriptor is missing"
            case .dataMissing: "objects lack their data"
            case .namesWithoutSpare: "its names lack a third replica"
            case .sweepWaiting: "its sweep waits for you"
            case .sweepOverdue: "its sweep is overdue"
            }
        }
    }

    private struct Setting: Hashable {
        let replication: ReplicaPlacement
        let diskType: String
        var members: [Location] = []
    }

    private let view: LeaderView
    /// The buckets, also those that have lost their names.
    private(set) var buckets: [BucketName] = []
    private(set) var found: [Issue: [BucketName]] = [:]
    /// The buckets that take no writes while some server is off.
    private(set) var withoutSpare: Set<BucketName> = []
    /// For each bucket with ``Issue/namesWithoutSpare``, the replication that its names could have.
    private(set) var thirdReplicas: [(id: VolumeID, setting: ReplicaPlacement, isRemote: Bool)] = []
    /// The results for the few distinct settings, so that a bucket costs no look at the servers.
    private var raised: [Setting: ReplicaPlacement?] = [:]
    private var spares: [Setting: Bool] = [:]

    var isInUse: Bool { !buckets.isEmpty || !view.gateways.isEmpty }
    private var catalog: Catalog { view.topology.catalog }

    init(_ leader: ClusterView.LeaderHealth) { self.init(leader.view, leader.health, among: nil) }

    init(_ view: LeaderView, _ health: Health, among chosen: [BucketName]?) {
        self.view = view
        let table = view.topology.catalog.buckets
        let nameless = view.topology.namelessBuckets.filter {
            table[$0].data.contains { view.buckets.markers[$0]?.isThere == true }
        }
        buckets = chosen ?? (table.all + nameless.sorted())
        let hasLosses = !health.isWarmingUp && health.count(.lost, .onlyStale) > 0
        // A standby's buckets are incomplete while they are copied, and only the primary can change them.
        let isPrimary = catalog.site.state.role.servesClients
        for bucket in buckets {
            guard let names = table[bucket].names.max().flatMap({ catalog[$0] }) else {
                if isPrimary, nameless.contains(bucket) { note(.namesMissing, bucket) }
                continue
            }
            if table[bucket].names.count > 1 { note(.namesDuplicated, bucket) }
            if hasLosses, let volume = view.health(of: names.id),
                volume.has(.lost) || volume.has(.onlyStale)
            {
                note(.namesUnavailable, bucket)
            }
            guard isPrimary, names.stage == .established,
                !view.scheduler.isArriving(names.id, view.conditions)
            else { continue }
            if view.buckets.markers[names.id]?.isThere == false { note(.descriptorMissing, bucket) }
            switch view.buckets.findings[names.id] {
            case .dataMissing?: note(.dataMissing, bucket)
            case .sweepWaiting?: note(.sweepWaiting, bucket)
            case .sweepOverdue?: note(.sweepOverdue, bucket)
            case nil: break
            }
            judgeSpare(of: bucket, names, data: table[bucket].data.max().flatMap { catalog[$0] })
        }
    }

    private mutating func note(_ issue: Issue, _ bucket: BucketName) {
        found[issue, default: []].append(bucket)
    }

    /// Names stay in their volume and need two members, but data can go to a volume on other servers.
    private mutating func judgeSpare(of bucket: BucketName, _ names: VolumeRow, data: VolumeRow?) {
        let hasDataSpare =
            data.map { hasSpare(Setting(replication: $0.replication, diskType: $0.diskType)) }
            ?? true
        if !hasDataSpare || names.replication.copies < 3 { withoutSpare.insert(bucket) }
        guard hasDataSpare, names.replication.copies == 2, (data ?? names).replication.copies == 2,
            let members = ReplicaSet(names.id, in: view.topology)?.members.map(\.server.location),
            names.replication.fit(members) == 2
        else { return }
        let setting = Setting(
            replication: names.replication, diskType: names.diskType, members: members)
        let third = raised[setting] ?? raise(setting)
        raised[setting] = .some(third)
        guard let third else { return }
        note(.namesWithoutSpare, bucket)
        thirdReplicas.append(
            (names.id, third, third.otherDataCenters > names.replication.otherDataCenters))
    }

    /// Returns the nearest replication that adds a third replica, and moves neither of the two.
    private func raise(_ setting: Setting) -> ReplicaPlacement? {
        let others = Self.removing(setting.members, from: places(setting))
        return [1, 10, 100].map { ReplicaPlacement(stored: setting.replication.stored + $0) }
            .first { $0.canComplete(setting.members, from: others) }
    }

    private static func removing(_ some: [Location], from all: [Location]) -> [Location] {
        some.reduce(into: all) { rest, place in
            if let index = rest.firstIndex(of: place) { rest.remove(at: index) }
        }
    }

    private mutating func hasSpare(_ setting: Setting) -> Bool {
        if let known = spares[setting] { return known }
        let all = places(setting)
        let reduced = view.topology.allowsFewerReplicas ? setting.replication.withOneFewer : nil
        let result =
            !all.isEmpty
            && Set(all).allSatisfy {
                (reduced ?? setting.replication).canComplete(
                    [], from: Self.removing([$0], from: all))
            }
        spares[setting] = result
        return result
    }

    private func places(_ setting: Setting) -> [Location] {
        view.topology.connectedServers.filter {
            $0.diskTypes.contains(setting.diskType)
                && view.topology.servers[$0.key]?.isDrained == false
        }.map(\.location)
    }

    func write(to text: inout MetricsText) {
        text.gauge("weed_buckets", "Number of S3 buckets.") { $0.add(buckets.count) }
        text.gauge(
            "weed_buckets_without_spare",
            "Number of buckets whose writes can stop while one server is off."
        ) {
            $0.add(withoutSpare.count)
        }
        text.gauge("weed_buckets_with_issue", "Number of buckets that have an issue.") {
            for issue in Issue.allCases {
                $0.add(["issue": issue.rawValue], found[issue]?.count ?? 0)
            }
        }
    }
}
