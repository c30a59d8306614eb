import AdminDocuments
import Allocation
import BucketMessages
import Cluster
import Master
import Metrics
import Model
import Pages
import ReplicaControl

/// Decides whether gets and puts work now, for the report, the status page and the metrics.
///
/// The evidence is what the leader could do at this moment, which ``UploadTrial`` and the volumes'
/// health show, and what clients have met, which ``GatewayOutcomes`` has. Either can show a failure.
struct ServiceCheck {
    private typealias Verdict = ClientService.Verdict

    /// The service while the masters have no leader.
    static let withoutLeader = ClientService(
        gets: Verdict(
            .unknown,
            reasons: ["without a leader, S3 requests and first reads of a volume can fail"]),
        puts: Verdict(.fail, reasons: ["there is no leader to assign space"]))

    let leader: ClusterView.LeaderHealth
    let trial: UploadTrial
    let gets, puts: GatewayOutcomes
    /// Whether reads by id need proof that their replica is current, as they do from three masters on.
    private let needsProof: Bool

    private var topology: Topology { leader.view.topology }

    init(_ leader: ClusterView.LeaderHealth, masterCount: Int) {
        needsProof = masterCount >= LeaseRequest.leastMasters
        self.leader = leader
        trial = UploadTrial(leader.view, at: .now)
        gets = GatewayOutcomes(leader.view) { $0.gets }
        puts = GatewayOutcomes(leader.view) { $0.puts }
    }

    /// The buckets that exist, and whose names take no change.
    private var frozenBuckets: [BucketName] {
        leader.losses.frozenBuckets.filter { !topology.catalog.buckets[$0].names.isEmpty }.sorted()
    }

    /// Whether the servers that are left can take all the usual puts.
    var isWritable: Bool {
        frozenBuckets.isEmpty && trial.failures.allSatisfy { $0.obstacle == .overQuota }
    }

    /// Returns the verdicts; of the `issues`, those count that make files unreadable or unwritable.
    func service(beside issues: [HealthIssue]) -> ClientService {
        var service = ClientService(gets: getVerdict(issues), puts: putVerdict(issues))
        service.gets.secondsSinceSuccess = gets.secondsSinceSuccess.map { Int64($0) }
        service.puts.secondsSinceSuccess = puts.secondsSinceSuccess.map { Int64($0) }
        return service
    }

    /// Returns the verdict that holds for gets and puts alike, if there is one.
    private func commonVerdict(_ outcomes: GatewayOutcomes) -> Verdict? {
        if leader.health.isWarmingUp {
            let doubt = "the leader is new, and waits for volume servers to report"
            return verdict(outcomes, doubts: [doubt])
        }
        guard topology.servers.isEmpty else { return nil }
        return verdict(outcomes, obstacles: ["no volume server is connected"], stopAll: true)
    }

    /// The obstacle to all S3 requests, if there are buckets but no gateway.
    private var lackOfGateways: [String] {
        GatewayHealth(leader.view).areAllGone ? ["no S3 gateway is running"] : []
    }

    private var hasOnlyBuckets: Bool {
        topology.shownLayouts.allSatisfy { CollectionKind($0.key.collection) != .files }
    }

    private func getVerdict(_ issues: [HealthIssue]) -> Verdict {
        if let verdict = commonVerdict(gets) { return verdict }
        let losses = leader.losses
        var obstacles = issues.filter { $0.effect == .unreadable && $0.isEvidence }.map(\.clause)
        if obstacles.isEmpty, losses.unreachableVolumes > 0 {
            let count = Advice.count(losses.unreachableVolumes, "volume", "has", "have")
            obstacles = ["\(count) no server that responds"]
        }
        if needsProof, losses.unprovenVolumes > 0 {
            let count = Advice.count(losses.unprovenVolumes, "volume", "waits", "wait")
            obstacles.append("\(count) for a missing replica, which may have later changes")
        }
        var doubts: [String] = []
        if losses.doubtfulVolumes > 0 {
            let count = Advice.count(losses.doubtfulVolumes, "volume", "has", "have")
            doubts = ["\(count) only replicas that are on failing disks, or wait for a missing one"]
        }
        if topology.catalog.site.state.role == .fenced { doubts.append("this site is fenced") }
        let areAllLost =
            losses.unreachableVolumes > 0 && losses.unreachableVolumes >= leader.health.volumeCount
        return verdict(
            gets, obstacles: lackOfGateways + obstacles, doubts: doubts,
            stopAll: areAllLost || (!lackOfGateways.isEmpty && hasOnlyBuckets))
    }

    private func putVerdict(_ issues: [HealthIssue]) -> Verdict {
        guard topology.servesClients else {
            return Verdict(.refused, reasons: ["this site is a mirror's standby, or is fenced"])
        }
        if let verdict = commonVerdict(puts) { return verdict }
        let frozen = frozenBuckets
        var obstacles = trialReasons
        let others = Set(frozen.map(\.dataCollection)).subtracting(trial.failures.map(\.collection))
        if !others.isEmpty {
            let names = Self.subject(Array(others))
            obstacles.append("\(names): too few replicas of the names can be written")
        }
        if obstacles.isEmpty {
            obstacles = issues.filter { $0.effect == .unwritable && $0.isEvidence }.map(\.clause)
        }
        let open = Set(trial.served).subtracting(frozen.map(\.dataCollection))
        return verdict(
            puts, obstacles: lackOfGateways + obstacles,
            stopAll: open.isEmpty || (!lackOfGateways.isEmpty && hasOnlyBuckets))
    }

    /// Joins what the leader finds with what clients have met.
    private func verdict(
        _ outcomes: GatewayOutcomes, obstacles: [String] = [], doubts: [String] = [],
        stopAll: Bool = false
    ) -> Verdict {
        let reasons = (obstacles + outcomes.failures).limited
        if !reasons.isEmpty {
            let isTotal = obstacles.isEmpty ? !outcomes.isMixed : stopAll && !outcomes.isMixed
            return Verdict(
                isTotal && (stopAll || trial.served.count <= 1) ? .fail : .someFail,
                reasons: reasons)
        }
        let open = ((outcomes.hasSuccess ? [] : doubts) + outcomes.doubts).limited
        return Verdict(open.isEmpty ? .work : .unknown, reasons: open)
    }

    /// A line for each obstacle that the trial has met, with the buckets and collections that it stops.
    var trialReasons: [String] {
        Dictionary(grouping: trial.failures, by: \.obstacle).map { obstacle, failures in
            "\(Self.subject(failures.map(\.collection))): \(obstacle.text)"
        }.sorted()
    }

    /// Names collections as their users know them, as in `bucket a, b and the default collection`.
    private static func subject(_ collections: [String]) -> String {
        let names = Set(collections).sorted()
        let buckets = names.compactMap { CollectionKind($0).bucket?.description }
        let plain = names.filter { !$0.isEmpty && CollectionKind($0) == .files }.map(\.shellWord)
        return [
            buckets.isEmpty ? nil : "bucket \(buckets.listed(8))",
            plain.isEmpty ? nil : "collection \(plain.listed(8))",
            names.contains("") ? "the default collection" : nil,
        ].compactMap(\.self).joined(separator: " and ")
    }

    static func write(_ service: ClientService, to text: inout MetricsText) {
        text.gauge("weed_requests_failing", "1 if some or all gets or puts fail now, otherwise 0.")
        {
            $0.add(["kind": "get"], service.gets.isFailing ? 1 : 0)
            $0.add(["kind": "put"], service.puts.isFailing ? 1 : 0)
        }
    }
}

extension UploadTrial.Obstacle {
    fileprivate var text: String {
        switch self {
        case .noRoom(let type):
            "too few working \(type.isEmpty ? "" : "\(type) ")disks have room for a new volume"
        case .tooFewServers(let reason), .outage(let reason): reason
        case .creationFails: "a server fails to create the new volume"
        case .overQuota: "the quota is reached"
        }
    }
}

extension HealthIssue {
    /// The title as a part of a sentence.
    fileprivate var clause: String { title.prefix(1).lowercased() + title.dropFirst() }
}
