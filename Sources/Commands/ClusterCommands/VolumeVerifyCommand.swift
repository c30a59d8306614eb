import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Flags
import Model
import ReplicaControl
import Synchronization

extension VolumeAdmin {
    /// `weed volume verify`.
    struct Verify: Runnable {
        static let command = Command(
            "verify", "Verify the checksum of every file on every replica, and of every shard.",
            details: """
                weed volume verify 3 5-7
                weed volume verify -all

                Lists each damaged file with its volume and server, and exits with 1 if there is \
                any, or if replicas are missing or known to differ. Volumes stay online. A damaged \
                file is read from another replica, and the masters repair it from there. Missing \
                and damaged shards are listed in the same way, and rebuilt from the others. Of a \
                tiered volume, the objects are listed, and a few bytes of one are read.

                Without -node, it also lists the chunked files of these volumes that lack a chunk, \
                or have a damaged one, in any volume.
                """, Verify.init)

        let admin: AdminFlags
        let isAll: Bool
        let node: PeerAddress?
        let selection: ClusterVolumes

        init(_ flags: FlagReader) {
            admin = AdminFlags(flags)
            isAll = flags.isOn("all", "Verify all volumes.")
            node = flags.node(
                "node", "Only the replicas and shards on this volume server (host:port).")
            selection = ClusterVolumes(flags, isRequired: false)
        }

        func check() throws {
            guard try selection.isEmpty() == isAll else {
                throw UsageError("specify volumes or -all")
            }
        }

        /// The result of verifying one replica, shard or chunked file.
        struct Finding: Sendable {
            var volume: VolumeID
            /// Empty for a shard that no connected server has.
            var node: String
            var shard: Int?
            var files: UInt64 = 0
            /// Empty if the replica is intact.
            var problems: [String] = []

            /// Whether this is about the objects of a tiered volume.
            var isOfObjects = false
            /// The chunked file that this is about, if any.
            var fid: String?

            var noun: String {
                if fid != nil { return "chunked file" }
                return shard != nil ? "shard" : isOfObjects ? "tiered volume" : "replica"
            }
        }

        func run() throws {
            let ids = try selection.ids(admin.masters, includingUnconverted: true)
            let node = node
            let format = admin.format
            let (findings, unchecked) = try AdminSession.with(admin.masters) {
                cluster async throws(CommandFailure) -> ([Finding], String?) in
                let access = try await cluster.catalogAccess()
                let inventory = try await cluster.inventory(ids, isExhaustive: true, access: access)
                let volumes =
                    ids.isEmpty
                    ? inventory.volumes
                    : try await cluster.volumes(
                        named: ids, includingLost: true, includingUnconverted: true)
                if let node {
                    let closed = try await cluster.closedReplicas(on: node, in: inventory)
                    Omissions.note(
                        closed.filter { ids.isEmpty || ids.contains($0.name.id) }.omission)
                }
                if volumes.contains(where: { $0.encoded?.isTiered == true }) {
                    Terminal.error(
                        "weed: the objects of tiered volumes are listed and sampled, not read whole"
                    )
                }
                let work = volumes.flatMap { $0.findReplicas(on: node) }
                var findings = await Verify.verifyShards(of: volumes, on: node, cluster)
                let total = work.reduce(0) { $0 + $1.info.size }
                let progress = ComparisonProgress("verify", total: total)
                var entries = volumes.compactMap(\.entry)
                if access == .available {
                    let others = Set(volumes.filter { $0.entry == nil }.map(\.id))
                    entries += try await cluster.client.catalog(with: [.diverged, .uniqueFiles])
                        .filter { others.contains($0.volume) }
                }
                findings += Verify.catalogFindings(entries, on: node)
                for finding in findings where format == .text && !finding.problems.isEmpty {
                    let server = finding.node.isEmpty ? "" : "\(finding.node): "
                    progress.recordDifference(Terminal.line(server + finding.problems[0]))
                }
                findings += await ReplicaVerifier(
                    cluster: cluster, access: access, followsMoves: node == nil, progress: progress,
                    showsProblems: format == .text
                ).verify(work)
                progress.end()
                var uncheckedChunks: String?
                if node == nil {
                    let chunked = try await verifyChunks(of: volumes, access: access, cluster)
                    findings += chunked.findings
                    uncheckedChunks = chunked.unchecked
                }
                // A replica that was never created has no finding. Nor have missing and diverged ones
                // if the leader has no catalog, so report them in a single message.
                let short = volumes.first {
                    $0.absence != nil && $0.entry?.missing.isEmpty != false
                }
                let absence = short.map { "volume \($0.id): \($0.absence ?? "")" }
                let unchecked = node == nil ? inventory.gap ?? absence ?? inventory.divergence : nil
                return (
                    findings,
                    unchecked ?? Verify.uncheckedShards(in: inventory, on: node) ?? uncheckedChunks
                )
            }
            try report(findings, unchecked: unchecked)
        }

        /// Returns the chunked files that cannot be read, and why others may be, too.
        private func verifyChunks(
            of volumes: [ListedVolume], access: CatalogAccess, _ cluster: AdminSession
        ) async throws(CommandFailure) -> (findings: [Finding], unchecked: String?) {
            let (findings, gaps) = try await ChunkVerifier(cluster, access: access).verify(volumes)
            for problem in findings.flatMap(\.problems) where admin.format == .text {
                Terminal.out(Terminal.line(problem))
            }
            // A server that can never list them must not make every verification fail.
            if let gap = gaps.first(where: \.isUnsupported) {
                TerminalConsole.terminal.notice(
                    "not all chunked files were checked: \(gap.description)")
            }
            return (findings, gaps.first { !$0.isUnsupported }?.description)
        }

        /// Returns why some shards cannot be verified, or `nil` if all can.
        private static func uncheckedShards(in inventory: VolumeInventory, on node: PeerAddress?)
            -> String?
        {
            let first = inventory.unconverted.first { volume in
                node.map { volume.shardHolders.contains($0.http) } ?? true
            }
            if let id = first?.id { return "volume \(id): \(CommandFailure.unconverted(id))" }
            return inventory.hidesShards
                ? "shards cannot be verified while the leader runs with -disableHttp" : nil
        }

        private static func verifyShards(
            of volumes: [ListedVolume], on node: PeerAddress?, _ cluster: AdminSession
        ) async -> [Finding] {
            let rows = volumes.compactMap(\.encoded).filter { row in
                node == nil || row.shards.contains { $0.node == node?.http }
                    || (row.isTiered == true && row.members.contains { $0.node == node?.http })
            }
            var findings: [Finding] = []
            try? await JobProgress.showing("verify shards", of: rows.map(\.volume), cluster.client)
            {
                progress in
                await Window.inOrder(rows, width: AdminSession.parallelJobs) { row in
                    await verifyShards(of: row, cluster)
                } deliver: { found in
                    findings += found.filter {
                        node == nil || $0.shard == nil || $0.node == node?.http
                    }
                    progress.advance()
                }
            }
            return findings
        }

        /// Has the leader verify a volume's shards, and returns a finding for each.
        private static func verifyShards(of listed: CatalogVolume, _ cluster: AdminSession) async
            -> [Finding]
        {
            let id = listed.volume
            func finding(_ number: Int, on node: String, _ problem: String?) -> Finding {
                Finding(
                    volume: id, node: node, shard: number,
                    problems: problem.map { ["shard \(number) of volume \(id) \($0)"] } ?? [])
            }
            var row = listed
            var damaged = [PlacedShard]()
            var failure = String?.none
            do {
                damaged = try await cluster.perform(.verifyShards, id)?.damagedShards ?? []
                // A server may have left while the job was waiting for its turn.
                row = try await cluster.client.requireVolume(id)
            } catch {
                // The volume may have been decoded or deleted since it was listed.
                if let now = try? await cluster.client.volumesWithShards(id),
                    now.allSatisfy({ !$0.hasBase })
                {
                    return []
                }
                if listed.isTiered == true {
                    return [
                        Finding(
                            volume: id, node: "", problems: ["volume \(id): \(error)"],
                            isOfObjects: true)
                    ]
                }
                failure = "was not verified: \(error)"
            }
            let others = row.shards.filter {
                !damaged.contains(PlacedShard(number: $0.number, node: $0.node))
            }
            var findings = damaged.map { finding($0.number, on: $0.node, "is damaged") }
            findings += others.map {
                finding($0.number, on: $0.node, $0.state == .intact ? failure : "is damaged")
            }
            return findings + row.missingShards.map { finding($0, on: "", "is missing") }
        }

        /// Returns findings for missing and diverged replicas, which checksums cannot reveal.
        private static func catalogFindings(_ entries: [CatalogVolume], on node: PeerAddress?)
            -> [Finding]
        {
            var findings: [Finding] = []
            for entry in entries {
                func add(_ replicas: [CatalogVolume.Replica], _ problem: (String) -> String) {
                    findings += replicas.filter { node == nil || $0.node == node?.http }.map {
                        Finding(
                            volume: entry.volume, node: $0.node, problems: [problem("\($0.state)")])
                    }
                }
                let what = entry.isUnavailable ? "is unavailable" : "was not verified here"
                // In a volume with three replicas, a replica that is down stops being a member as
                // soon as it delays a write. `entry.missing` lists only members, so add the
                // excluded replicas here.
                let excluded = entry.replicas.filter { $0.role == .excluded && !$0.isOpen }
                add(entry.missing + (entry.has(.underReplicated) ? excluded : [])) {
                    "volume \(entry.volume) \(what): \($0)"
                }
                add(entry.replicas.filter { $0.has(.uniqueFiles) }) { _ in
                    "the unlisted replica of volume \(entry.volume) differs: see `weed status`"
                }
                guard entry.has(.diverged) else { continue }
                add(entry.members) { _ in
                    "the replicas differ: see `weed volume merge \(entry.volume)`"
                }
            }
            return findings
        }

        private func report(_ findings: [Finding], unchecked: String?) throws(CommandFailure) {
            let broken = findings.filter { !$0.problems.isEmpty }
            if admin.format == .json {
                var json = JSONWriter(pretty: true)
                json.array {
                    for finding in findings {
                        $0.object {
                            $0.field("volume", finding.volume)
                            $0.field("node", finding.node)
                            if let shard = finding.shard { $0.field("shard", shard) }
                            if let fid = finding.fid { $0.field("fid", fid) }
                            $0.field("files", finding.files)
                            $0.array("problems") {
                                for problem in finding.problems { $0.value(problem) }
                            }
                        }
                    }
                }
                Terminal.out(json.text)
            }
            let shards = findings.count { $0.shard != nil }
            let withShards = shards == 0 ? "" : " and \(Quantity.count(shards, "shard"))"
            guard broken.isEmpty else {
                func count(_ findings: [Finding]) -> Int {
                    Set(
                        findings.map { "\($0.volume) \($0.node) \($0.shard ?? -1) \($0.fid ?? "")" }
                    ).count
                }
                let parts = ["replica", "shard", "tiered volume", "chunked file"].compactMap {
                    noun -> String? in
                    let all = findings.filter { $0.noun == noun }
                    let failed = count(all.filter { !$0.problems.isEmpty })
                    guard failed > 0 else { return nil }
                    // Intact objects and files have no finding, so there is no total for them.
                    guard all[0].fid == nil else { return Quantity.count(failed, noun) }
                    return all[0].isOfObjects
                        ? "the objects of \(Quantity.count(failed, noun))"
                        : "\(failed) of \(Quantity.count(count(all), noun))"
                }
                throw CommandFailure(
                    "damaged or unreadable: \(parts.joined(separator: " and "))")
            }
            if let unchecked {
                throw CommandFailure("not all replicas were verified: \(unchecked)")
            }
            guard !findings.isEmpty else { throw CommandFailure("no matching volumes") }
            if admin.format == .text {
                let files = findings.reduce(0) { $0 + $1.files }
                Terminal.out(
                    "\(Quantity.count(files, "file")) in "
                        + "\(Quantity.count(findings.count - shards, "replica"))\(withShards) verified: "
                        + "no damage found"
                )
            }
        }
    }
}
