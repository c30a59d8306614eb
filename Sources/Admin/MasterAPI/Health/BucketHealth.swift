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

    /// The replication that would give a names volume a third replica.
    struct ThirdReplica {
        let id: VolumeID
        let setting: ReplicaPlacement
        /// Whether that replica would be in another data center.
        let isRemote: Bool
    }

    private let view: LeaderView
    /// The buckets, also those that have lost their names.
    private(set) var buckets: [BucketName] = []
    private(set) var found: [Issue: [BucketName]] = [:]
    /// The buckets that take no writes while some server is off.
    private(set) var withoutSpare: Set<BucketName> = []
    /// One entry for each bucket with ``Issue/namesWithoutSpare``.
    private(set) var thirdReplicas: [ThirdReplica] = []

    var isInUse: Bool { !buckets.isEmpty || !view.gateways.isEmpty }
    private var catalog: Catalog { view.topology.catalog }
    /// A standby's buckets are incomplete while they are copied, and only the primary can change them.
    private var isPrimary: Bool { catalog.site.state.role.servesClients }

    init(_ leader: ClusterView.LeaderHealth) { self.init(leader.view, leader.health, among: nil) }

    /// Judges the `chosen` buckets, or all of them.
    init(_ view: LeaderView, _ health: Health, among chosen: [BucketName]?) {
        self.view = view
        let table = view.topology.catalog.buckets
        // Only a marker tells a bucket's data from an ordinary collection with such a name.
        let nameless = view.topology.namelessBuckets.filter {
            table[$0].data.contains { view.buckets.markers[$0]?.isThere == true }
        }
        buckets = chosen ?? (table.all + nameless.sorted())
        let hasLosses = !health.isWarmingUp && health.count(.lost, .onlyStale) > 0
        var spares = SpareCheck(view.topology)
        for bucket in buckets {
            guard let names = table[bucket].names.max().flatMap({ catalog[$0] }) else {
                if isPrimary, nameless.contains(bucket) { note(.namesMissing, bucket) }
                continue
            }
            if table[bucket].names.count > 1 { note(.namesDuplicated, bucket) }
            if hasLosses, isUnavailable(names) { note(.namesUnavailable, bucket) }
            guard isInService(names) else { continue }
            noteFindings(about: bucket, names)
            noteSpare(of: bucket, names, &spares)
        }
    }

    private mutating func note(_ issue: Issue, _ bucket: BucketName) {
        found[issue, default: []].append(bucket)
    }

    private func isUnavailable(_ names: VolumeRow) -> Bool {
        view.health(of: names.id).map { $0.has(.lost) || $0.has(.onlyStale) } ?? false
    }

    /// Returns whether a bucket is complete and takes changes, unlike one that is still arriving.
    private func isInService(_ names: VolumeRow) -> Bool {
        isPrimary && names.stage == .established
            && !view.scheduler.isArriving(names.id, view.conditions)
    }

    /// Notes what the leader's probes and the gateways have found inside a bucket.
    private mutating func noteFindings(about bucket: BucketName, _ names: VolumeRow) {
        if view.buckets.markers[names.id]?.isThere == false { note(.descriptorMissing, bucket) }
        switch view.buckets.findings[names.id] {
        case .dataMissing?: note(.dataMissing, bucket)
        case .sweepWaiting?: note(.sweepWaiting, bucket)
        case .sweepOverdue?: note(.sweepOverdue, bucket)
        case nil: break
        }
    }

    private mutating func noteSpare(
        of bucket: BucketName, _ names: VolumeRow, _ spares: inout SpareCheck
    ) {
        let data = catalog.buckets[bucket].data.max().flatMap { catalog[$0] }
        if !spares.hasSpare(names: names, data: data) { withoutSpare.insert(bucket) }
        guard let setting = spares.thirdReplica(names: names, data: data) else { return }
        note(.namesWithoutSpare, bucket)
        let isRemote = setting.otherDataCenters > names.replication.otherDataCenters
        thirdReplicas.append(ThirdReplica(id: names.id, setting: setting, isRemote: isRemote))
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
