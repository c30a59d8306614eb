import AdminClient
import AdminDocuments
import CommandSupport
import ReplicaControl
import ClusterClient
import Flags
import Model

extension VolumeAdmin {
    /// `weed volume encode`, `tier` and `decode`.
    struct Coding: VolumeChange {
        static let encodeCommand = Command(
            "encode", "Erasure-code volumes, so that they take less space than replicas.",
            details: """
                weed volume encode 3 5-7
                weed volume encode -shards=4+2 -collection=pics
                weed volume encode -survive=rack -all

                Volumes stay online. Afterwards they take overwrites and deletes, but no new files. \
                No server gets more shards than can be lost, so 10+4 needs four servers, and 4+2 \
                three. Volumes in SeaweedFS's shards are converted. Without ids, volumes that are \
                not full are skipped. Jobs that have begun continue if the command is interrupted; \
                run it again for the rest.
                """, DryRun.option { Coding(.encode, $0) })

        static let tierCommand = Command(
            "tier", "Move the data of volumes into the object store.",
            details: """
                weed volume tier 3 5-7
                weed volume tier -collection=pics

                The volume servers need [tier] in their security.toml. Volumes stay online. Afterwards they \
                take overwrites and deletes, but no new files. Files that were deleted before cannot be \
                undeleted. Each upload is read back once. Without ids, \
                volumes that are neither full nor encoded are skipped. Jobs that have begun continue if the \
                command is interrupted; run it again for the rest.
                """, DryRun.option { Coding(.tier, $0) })

        static func decodeCommand(_ checkBuckets: @escaping BucketCheck) -> Command {
            Command(
                "decode", "Turn erasure-coded or tiered volumes back into full replicas.",
                details: """
                    weed volume decode 3 5-7
                    weed volume decode -collection=pics

                    Volumes stay online, and get back their earlier replication. The shards are deleted \
                    once the replicas are verified. Volumes in SeaweedFS's shards are converted. Jobs \
                    that have begun continue if the command is interrupted; run it again for the rest.
                    """, DryRun.option { Coding(.decode, $0, checkBuckets) })
        }

        /// The three commands that this type implements.
        enum Kind: String {
            case encode, tier, decode

            var participle: String { self == .tier ? "tiered" : "\(self)d" }

            func isDone(_ volume: CatalogVolume) -> Bool {
                switch self {
                case .encode: volume.ratio != nil
                case .tier: volume.isTiered == true && volume.hasOneBase
                case .decode: !volume.hasBase
                }
            }
        }

        let kind: Kind
        let admin: AdminFlags
        let ratio: String?
        let domain: String?
        let isAll: Bool
        let isForced: Bool
        let selection: ClusterVolumes
        let bucketCheck: BucketCheck?

        init(_ kind: Kind, _ flags: FlagReader, _ checkBuckets: BucketCheck? = nil) {
            self.kind = kind
            admin = AdminFlags(flags, isDestructive: true)
            ratio =
                kind != .encode
                ? nil
                : flags.optional(
                    "shards", as: String.self,
                    "Data and parity shards, such as 4+2. Default: the volume's present ratio, else that "
                        + "of its collection's rule, else the master's -encodeShards.")
            domain =
                kind != .encode
                ? nil
                : flags.optional(
                    "survive", as: String.self,
                    "The loss to survive: server, rack or dataCenter. Also applies to volumes that are "
                        + "encoded already. Default: what the volume must survive now.")
            // Variables such as `WEED_FORCE` may have been set for another command.
            isAll = flags.commandLineOnly {
                $0.isOn(
                    "all",
                    kind == .encode
                        ? "All full volumes, and those in SeaweedFS's shards."
                        : kind == .tier
                            ? "All full or erasure-coded volumes."
                            : "All erasure-coded and tiered volumes.")
            }
            isForced =
                kind != .tier
                && flags.commandLineOnly {
                    $0.isOn(
                        "force",
                        kind == .encode
                            ? "Convert SeaweedFS's shards even if some are missing. This gives up files "
                                + "that cannot be restored, and deleted files may return."
                            : "Give up files that cannot be restored. If only shards are left, use them "
                                + "alone; deleted files and older versions then return.")
                }
            selection = ClusterVolumes(flags, isRequired: false)
            bucketCheck = isForced ? checkBuckets : nil
        }

        func check() throws {
            if let ratio, ShardRatio(parsing: ratio) == nil {
                throw UsageError(
                    "-shards: \"\(ratio)\" is not a ratio such as 10+4, with at least 1 of each kind "
                        + "and at most \(ShardRatio.totalLimit) in all")
            }
            if let domain, FailureDomain(parsing: domain) == nil {
                throw UsageError("-survive: \"\(domain)\" is not server, rack or dataCenter")
            }
            guard try selection.isEmpty() == isAll else {
                throw UsageError("specify volumes or -all")
            }
            guard try !isForced || selection.namesIDs() else {
                throw UsageError("name the volumes by id: -force can lose data")
            }
        }

        /// The job for each volume; ``check()`` has validated its flags.
        private var request: OperatorRequest {
            switch kind {
            case .encode:
                .encode(
                    ratio.flatMap { ShardRatio(parsing: $0) }, isForced: isForced,
                    domain: domain.flatMap { FailureDomain(parsing: $0) })
            case .tier: .tier
            case .decode: .decode(isForced: isForced)
            }
        }

        /// Returns the named ids, or else those of the selected volumes that need the job.
        func plan(_ cluster: AdminSession) async throws -> [VolumeID] {
            let selected = try await selection.ids(
                in: cluster, includingUnconverted: true, includingNames: false)
            try await cluster.requireJobs()
            try await cluster.checkUnlocked()
            if try selection.namesIDs() { return selected }
            let inventory = try await cluster.inventory(
                collection: selection.collection, isExhaustive: true)
            if kind != .decode { Omissions.noteUnavailable(in: inventory) }
            Omissions.note(inventory.gap)
            return inventory.all.filter(needsJob).map(\.id)
        }

        private func needsJob(_ volume: ListedVolume) -> Bool {
            if volume.unconverted != nil { return true }
            if let row = volume.encoded, volume.isTiered || kind == .tier {
                return kind != .encode && !kind.isDone(row)
            }
            guard let present = volume.encoded?.ratio else {
                return kind != .decode && volume.isNearlyFull
            }
            return kind == .decode || (domain != nil && domain != volume.encoded?.failureDomain)
                || ShardRatio(parsing: ratio ?? present) != ShardRatio(parsing: present)
        }

        func describe(_ id: VolumeID, _ cluster: AdminSession) async throws -> String? {
            guard let text = describe(try await cluster.plan(request, id)) else { return nil }
            guard kind == .decode, isForced,
                let problem = try await cluster.client.catalogVolume(id)?.shardProblem
            else { return text }
            return "\(text); \(problem): files that cannot be read would be given up for good"
        }

        private func describe(_ plan: JobPlan) -> String? {
            guard !plan.steps.isEmpty else { return nil }
            var text = "would be \(kind.participle)"
            if kind == .encode, let ratio = plan.ratio { text += " as \(ratio)" }
            if kind == .decode, let replication = plan.replication {
                text += " to replication \(replication)"
            }
            if kind != .decode, plan.bytes > 0 { text += " (\(Quantity.size(plan.bytes)))" }
            let holders = Dictionary(grouping: plan.shards ?? [], by: \.node).sorted {
                $0.key < $1.key
            }
            .map { "\($0.value.count) on \($0.key)" }
            if !holders.isEmpty { text += "; shards: \(holders.joined(separator: ", "))" }
            if let before = plan.diskBytesBefore, let after = plan.diskBytesAfter {
                text +=
                    "; about \(Quantity.size(after)) on disk instead of \(Quantity.size(before))"
            }
            return Coding.adding(plan.remark, to: text)
        }

        /// Prints what the encodes give up before the first one begins.
        private func warn(about ids: [VolumeID], _ cluster: AdminSession) async {
            var warned: [String: [VolumeID]] = [:]
            await Window.inOrder(ids, width: AdminSession.parallelJobs) {
                id -> (VolumeID, JobPlan?) in
                // A refusal is reported when the job itself is asked for.
                let plan = try? await cluster.plan(request, id)
                return (id, plan)
            } deliver: { id, plan in
                guard let plan, !plan.steps.isEmpty, let remark = plan.remark, !remark.isEmpty
                else { return }
                warned[remark, default: []].append(id)
            }
            for (text, ids) in warned.sorted(by: { $0.key < $1.key }) {
                Terminal.error(Terminal.line("weed: warning: volume \(ids.ranges): \(text)"))
            }
        }

        var idleText: String? {
            kind == .decode
                ? "no erasure-coded volume is left to decode"
                : "no full volume is left to \(kind); name others by id"
        }

        func perform(_ ids: [VolumeID], _ cluster: AdminSession, _ outcomes: Outcomes) async {
            if kind == .encode { await warn(about: ids, cluster) }
            await outcomes.record(jobs: kind.rawValue, of: ids, cluster) { id in
                // These jobs can be repeated, so a new leader is simply asked again.
                let job = try await cluster.perform(request, id, orElse: "not \(kind.participle)")
                let volume = try await cluster.client.requireVolume(id)
                var text = Coding.describe(volume)
                if let lost = job?.lostFiles, lost > 0 {
                    text +=
                        "; \(Quantity.count(lost, "file")) given up, which `weed volume verify \(id)` lists"
                }
                guard kind.isDone(volume) else {
                    let advice =
                        kind == .decode && isForced
                        ? "; run the command again once all its replicas are up" : ""
                    throw CommandFailure(
                        "not \(kind.participle): it has \(text)\(advice); see `weed jobs \(id)`")
                }
                return Coding.adding(job?.remark, to: text)
            }
        }

        private static func describe(_ volume: CatalogVolume) -> String {
            if Kind.tier.isDone(volume) {
                let text =
                    "\(Quantity.size(volume.baseSize)) in the object store, "
                    + "\(Quantity.size(volume.diskSize)) on disk in "
                    + Quantity.count(volume.members.count, "thin replica")
                return adding(volume.shardProblem, to: adding(volume.absence, to: text))
            }
            guard let ratio = volume.ratio else {
                return
                    "replication \(volume.replication), on \(volume.members.map(\.node).listed())"
            }
            let servers = Quantity.count(Set(volume.shards.map(\.node)).count, "server")
            var text = "\(ratio) shards on \(servers), \(Quantity.size(volume.diskSize)) on disk"
            if let size = volume.members.compactMap(\.size).max() {
                text += " for \(Quantity.size(size))"
            }
            if let survives = volume.survives, !survives.readOnlyLosses.isEmpty {
                text += "; survives the loss of \(survives)"
            }
            return adding(volume.shardProblem, to: adding(volume.absence, to: text))
        }

        private static func adding(_ remark: String?, to text: String) -> String {
            guard let remark, !remark.isEmpty else { return text }
            return "\(text); \(remark)"
        }
    }
}
