package import AdminClient
import ClusterClient
import Locks

/// The volumes that the running command was asked to cover, and had to leave out.
///
/// The command goes on with the other volumes, and then fails.
package enum Omissions {
    private static let messages = Mutex<[String]>([])

    package static func note(_ message: String?) {
        guard let message else { return }
        messages.withLock { if !$0.contains(message) { $0.append(message) } }
    }

    /// Notes the volumes in SeaweedFS's shards, for a command that cannot work on them.
    package static func note(unconverted volumes: [ListedVolume]) {
        guard let id = volumes.first?.id else { return }
        note(
            "left out the volumes in SeaweedFS's shards, \(volumes.map(\.id).ranges); volume \(id): "
                + "\(CommandFailure.unconverted(id))")
    }

    /// Notes the volumes that cannot be listed, or that have no connected replica.
    package static func noteUnavailable(in inventory: VolumeInventory) {
        note(inventory.gap)
        let lost = inventory.volumes.filter(\.replicas.isEmpty).map(\.id)
        if !lost.isEmpty {
            note("left out the volumes without a connected replica: \(lost.ranges)")
        }
    }

    /// Runs a command, and reports what it has left out.
    package static func checking(_ command: () throws -> Void) throws {
        let result = Result(catching: command)
        var all = messages.withLock { exchange(&$0, with: []) }
        let last = (try? result.get()) == nil ? nil : all.popLast()
        for message in all { Terminal.error("weed: \(message)") }
        try result.get()
        if let last { throw CommandFailure(last) }
    }
}
