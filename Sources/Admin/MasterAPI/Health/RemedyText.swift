import Allocation
import Cluster
import Master
import Model
import ReplicaControl

/// Words one of the ``Remedies``: its `weed` command lines, and what they delete or bring back.
struct RemedyText {
    let advice: Advice
    let volumes: [VolumeHealth]
    let named: NamedVolumes
    let commands: [JobRequest]

    /// Returns `nil` if there is no volume or no command.
    init?(
        _ advice: Advice, _ kind: VolumeIssue.Kind, _ volumes: [VolumeHealth],
        _ commands: [JobRequest]
    ) {
        guard !volumes.isEmpty, !commands.isEmpty else { return nil }
        self.advice = advice
        self.volumes = volumes
        self.commands = commands
        named = advice.named(volumes, kind)
    }

    /// Returns ``sentence(_:)``, after a command that changes nothing if these can cost data.
    ///
    /// An operator may paste the first command of an issue without reading on.
    func offer(_ purpose: String) -> String {
        let inspection: String? =
            switch commands[0] {
            case .merge(nil):
                "To list the differences: " + advice.command("volume merge \(named)")
            case .merge(let server?), .remove(let server, .force, _):
                "To list the differences: "
                    + advice.command("volume merge -node=\(advice.node(server)) \(named)")
            case .accept, .discard, .discardShards, .delete, .forget, .decode(force: true):
                advice.inspection(of: named)
            default: nil
            }
        return (inspection.map { "\($0). " } ?? "") + sentence(purpose)
    }

    /// Returns a sentence, without its full stop, of the purpose, the cost and the commands.
    func sentence(_ purpose: String) -> String {
        let costs = commands.compactMap(cost).joined(separator: ", and ")
        return purpose + named.remark + (costs.isEmpty ? "" : ", which \(costs)") + ": "
            + commands.map { advice.command($0, for: named) }.joined(separator: ", then ")
    }

    private func count(_ noun: String, _ number: (VolumeHealth) -> Int) -> String {
        Quantity.count(volumes.reduce(0) { $0 + number($1) }, noun)
    }

    private var uniqueFiles: String {
        count("file") { Int(clamping: $0.issues.first { $0.kind == .uniqueFiles }?.count ?? 0) }
    }

    private func cost(of command: JobRequest) -> String? {
        let proof = "once the others are found to have every file"
        switch command {
        case .accept(nil):
            let missing = count("missing replica") {
                max($0.set.missing.count, $0.set.wanted - $0.set.members.count)
            }
            return "gives up any changes that are only on \(missing)"
        case .accept:
            return "undoes the latest changes of \(named.count), so that new files are lost and "
                + "deleted ones return"
        case .merge(nil):
            return "keeps the later version of each file in \(named.count), and brings back files "
                + "that only some replicas have deleted and vacuumed"
        case .merge:
            return "takes over the state of \(uniqueFiles), and can bring back deleted ones"
        case .remove(_, .force, _), .discard:
            return "deletes the replica, and with it the only record of changes to \(uniqueFiles)"
        case .remove:
            return "deletes \(Quantity.count(volumes.count, "replica")) \(proof)"
        case .setReplication(let replication):
            guard volumes.contains(where: { $0.set.members.count > replication.copies }) else {
                return nil
            }
            let surplus = count("replica") { max(0, $0.set.members.count - replication.copies) }
            return "deletes \(surplus) \(proof)"
        case .decode(force: true) where volumes.contains(where: \.set.members.isEmpty):
            return "can lose files of \(named.count), undo overwrites, and bring back deleted files"
        case .decode(force: true):
            let files = count("file") { Int(clamping: $0.set.members[0].info.files) }
            return "gives up whatever cannot be read of \(files)"
        case .discardShards: return "deletes \(count("shard") { $0.set.unlistedShards.count })"
        case .forget:
            let buckets = advice.view.topology.catalog.buckets
            let hasBucket = volumes.contains { buckets.owner(of: $0.set.row.collection) != nil }
            return hasBucket
                ? "gives up every file of \(named.count), and the S3 objects that need them"
                : "makes every file of \(named.count) return 404"
        case .delete: return "deletes \(named.count)"
        default: return nil
        }
    }
}

extension Advice {
    /// Returns the value of `-node`, which is never empty: `weed volume delete` would then take the
    /// whole volume.
    fileprivate func node(_ key: ServerKey) -> String {
        view.topology.server(key)?.url.shellWord ?? "<server>"
    }

    /// Returns the command line that submits a request of ``Remedies``.
    func command(_ request: JobRequest, for ids: NamedVolumes) -> String {
        switch request {
        case .accept(nil): command("volume accept \(ids)")
        case .accept(let server?): command("volume accept -node=\(node(server)) \(ids)")
        case .merge(nil): command("volume merge -yes \(ids)")
        case .merge(let server?): command("volume merge -yes -node=\(node(server)) \(ids)")
        case .remove(let server, .force, _), .discard(let server):
            command("volume delete -yes -node=\(node(server)) \(ids)")
        case .remove(let server, _, _): command("volume delete -node=\(node(server)) \(ids)")
        case .setReplication(let replication): command("volume replication \(replication) \(ids)")
        case .forget: command("volume forget \(ids)")
        case .repair: command("volume repair \(ids)")
        case .encode(let ratio?, _, _): command("volume encode -shards=\(ratio) \(ids)")
        case .decode(force: true): command("volume decode -force \(ids)")
        case .decode: command("volume decode \(ids)")
        case .discardShards: command("volume delete -yes -unlistedShards \(ids)")
        case .degrade: command("volume degrade")
        case .delete: command("volume delete \(ids)")
        case .create, .move, .changeDiskType, .join, .deleteInCollection, .vacuum, .audit, .encode,
            .tier, .verifyShards, .discardUpload:
            command("cluster status")
        }
    }
}
