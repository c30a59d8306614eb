import Cluster
import Master
import Model

/// Formats the ``Remedies`` for some volumes as `weed` command lines.
struct RemedyText {
    let advice: Advice
    let ids: [VolumeID]

    /// Returns the command lines in order, or `nil` if there are none.
    func text(_ commands: [JobRequest]) -> String? {
        commands.isEmpty
            ? nil : commands.map { advice.command(words($0)) }.joined(separator: ", then ")
    }

    private func node(_ key: ServerKey?) -> String {
        key.flatMap(advice.view.topology.server).map { " -node=\($0.url.shellWord)" } ?? ""
    }

    private func words(_ command: JobRequest) -> String {
        let id = ids.map(String.init).joined(separator: " ")
        return switch command {
        case .accept(let server): "volume accept\(node(server)) \(id)"
        case .merge(let server): "volume merge -yes\(node(server)) \(id)"
        case .remove(let server, .force, _), .discard(let server):
            "volume delete -yes\(node(server)) \(id)"
        case .remove(let server, _, _): "volume delete\(node(server)) \(id)"
        case .setReplication(let replication): "volume replication \(replication) \(id)"
        case .forget: "volume forget \(id)"
        case .repair: "volume repair \(id)"
        case .encode(let ratio, let force, _):
            "volume encode\(ratio.map { " -shards=\($0)" } ?? "")\(force ? " -force" : "") \(id)"
        case .decode(let force): "volume decode\(force ? " -force" : "") \(id)"
        case .tier: "volume tier \(id)"
        case .verifyShards: "volume verify \(id)"
        case .discardShards: "volume delete -yes -unlistedShards \(id)"
        case .create, .move, .changeDiskType, .join, .delete, .deleteInCollection, .vacuum, .audit:
            "cluster status"
        }
    }
}
