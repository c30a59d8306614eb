import AdminClient
import ClusterClient
import CommandSupport
import Model
import PeerCalls
import ReplicaControl
import WireMessages

/// Has servers verify their replicas, and follows those that move meanwhile.
///
/// Verifying a cluster takes hours, during which rules, balancing and expiry go on. A replica that
/// fails is therefore looked up again, and tried in the next round wherever it is then.
struct ReplicaVerifier {
    typealias Finding = VolumeAdmin.Verify.Finding
    typealias Replica = ListedVolume.Replica

    /// The maximum number of servers that verify concurrently.
    private static let parallel = 32
    /// The number of places at which a replica is tried before its failure counts.
    private static let roundLimit = 4

    let cluster: AdminSession
    let access: CatalogAccess
    /// Whether a replica that has left its server is verified at its new place.
    let followsMoves: Bool
    let progress: ComparisonProgress
    let showsProblems: Bool

    private struct Place: Hashable {
        let volume: VolumeID
        let node: String
    }

    func verify(_ replicas: [Replica]) async -> [Finding] {
        var work = replicas
        var findings = [Finding]()
        for round in 1...Self.roundLimit where !work.isEmpty {
            let servers = Dictionary(grouping: work, by: \.node.http).sorted { $0.key < $1.key }
            var moved: [Replica] = []
            await Window.inOrder(servers.map(\.value), width: Self.parallel) {
                await verifyInTurn($0, round: round)
            } deliver: {
                findings += $0.findings
                moved += $0.moved
            }
            var seen = Set(findings.map { Place(volume: $0.volume, node: $0.node) })
            work = moved.filter {
                seen.insert(Place(volume: $0.info.id, node: $0.node.http)).inserted
            }
        }
        return findings
    }

    /// Verifies the replicas of one server, one at a time, and returns those to try again at
    /// another place.
    private func verifyInTurn(_ replicas: [Replica], round: Int) async -> (
        findings: [Finding], moved: [Replica]
    ) {
        var findings = [Finding]()
        var moved = [Replica]()
        for replica in replicas {
            // The progress has counted the replica at its first place.
            let id = replica.info.id
            let node = replica.node
            // The progress counts a replica only in the first round.
            let bytes = round == 1 ? replica.info.size : 0
            let watcher = Task { await watch(id, on: node, of: bytes) }
            var finding = Finding(volume: id, node: node.http)
            var others: [Replica]?
            do throws(CommandFailure) {
                (finding.files, finding.problems) = try await scrub(id, on: node)
            } catch {
                finding.problems = ["cannot read volume \(id): \(error)"]
                if round < Self.roundLimit {
                    others = await placesToTry(after: replica, isFirst: round == 1)
                }
            }
            watcher.cancel()
            progress.advance(bytes - (await watcher.value))
            if let others {
                moved += others.filter { followsMoves || $0.node == node }
                continue
            }
            for problem in finding.problems where showsProblems {
                progress.recordDifference(Terminal.line("\(node.http): \(problem)"))
            }
            findings.append(finding)
        }
        return (findings, moved)
    }

    /// Returns the replicas to verify instead of one that has failed.
    ///
    /// The list is empty if the volume was deleted. It is `nil` if neither that nor a move explains
    /// the failure, which then counts.
    private func placesToTry(after failed: Replica, isFirst: Bool) async -> [Replica]? {
        guard
            let inventory = try? await cluster.inventory(
                [failed.info.id], isExhaustive: true, access: access)
        else { return nil }
        guard let volume = inventory.volumes.first else {
            // Only the catalog can tell a deleted volume from a lost one.
            return access == .available && inventory.unserved.isEmpty ? [] : nil
        }
        guard volume.absence == nil, !volume.isUnderReplicated else { return nil }
        // A replica that is still listed may have moved to another disk of its server.
        let same = volume.findReplicas(on: failed.node)
        return same.isEmpty ? volume.replicas : isFirst ? same : nil
    }

    private func scrub(_ id: VolumeID, on node: PeerAddress) async throws(CommandFailure) -> (
        files: UInt64, problems: [String]
    ) {
        let response = try await cluster.ask(
            node, VolumeServerPb_VolumeServer.scrubVolume, .full(of: id), within: nil)
        return (response.totalFiles, response.problems(fallback: "volume \(id) is damaged"))
    }

    /// Shows a server's progress with a replica until the task is cancelled, and returns the bytes
    /// shown.
    private func watch(_ id: VolumeID, on node: PeerAddress, of bytes: UInt64) async -> UInt64 {
        var shown: UInt64 = 0
        while Terminal.showsStatus, (try? await Task.sleep(for: .seconds(1))) != nil {
            let status = try? await cluster.ask(
                node, VolumeServerPb_VolumeServer.volumeStatus, .with { $0.volumeID = id })
            // The size from the leader may lag behind the server's.
            let share = status.map { Double($0.verifiedBytes) / Double(max(1, $0.volumeSize)) }
            let done = max(
                shown, min(bytes, UInt64(min(share ?? 0, 1) * Double(min(bytes, 1 << 52)))))
            progress.advance(done - shown)
            shown = done
        }
        return shown
    }
}
