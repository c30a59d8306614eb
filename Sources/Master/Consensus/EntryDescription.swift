import Allocation
import Model
package import Raft
import ReplicaControl

/// What an entry of a master's Raft log says, in words.
package struct EntryDescription {
    /// `command`, `noop`, `membership`, `genesis`, or the number of an unknown type.
    package let type: String
    /// A line for each master or change.
    package private(set) var lines: [String] = []
    /// The masters from this entry on, if it names them.
    package private(set) var membership: Membership?
    /// Whether this release can decode the entry; otherwise ``lines`` has the reason.
    package private(set) var isUnderstood = true

    package init(_ entry: Entry) {
        let known = EntryType(rawValue: entry.type)
        type = known.map { "\($0)" } ?? "\(entry.type)"
        do {
            switch known {
            case .command: lines = Self.lines(of: try MasterCommand(decoding: entry.payload))
            case .noop: lines = ["a leader begins its term"]
            case .membership: membership = try Membership(decoding: entry.payload)
            case .genesis:
                let genesis = try Genesis(decoding: entry.payload)
                lines = [
                    "cluster \(genesis.identity.cluster), epoch \(genesis.identity.recoveryNumber)"
                ]
                membership = genesis.membership
            case nil:
                lines = ["an entry of a later release"]
                isUnderstood = false
            }
        } catch {
            lines = ["\(error)"]
            isUnderstood = false
        }
        lines += (membership?.members ?? []).map {
            "\(Hexadecimal.text($0.id)) \($0.role) \($0.address)"
        }
    }

    private static func lines(of command: MasterCommand) -> [String] {
        switch command {
        case .succeed(let id): ["accept the volume servers of the lost cluster \(id)"]
        case .allocateVolumeIDs(let count, _):
            ["allocate \(Quantity.count(Int(count), "volume id"))"]
        case .raiseMaxVolumeID(let id): ["never allocate a volume id up to \(id)"]
        case .reserveKeys(let count): ["reserve \(count) file keys"]
        case .raiseKeyCeiling(let key): ["never reserve a file key up to \(key)"]
        case .setDrains(let marks): ["drain \(marks.count) servers or directories"]
        case .setNote(let note, _): ["store the note \"\(note)\""]
        case .raiseFormat(let format): ["use format \(format.rawValue) from now on"]
        case .setLegacyMembers(let id, let marks):
            ["volume \(id): valid replicas in \(text(marks))"]
        case .clearUnverifiable: ["clear the drains, notes and replica sets"]
        case .expectCopy(let id, let marks): ["volume \(id): being copied to \(text(marks))"]
        case .enableCatalog: ["turn the catalog on"]
        case .changeCatalog(let changes): changes.map(line)
        }
    }

    private static func line(of change: CatalogChange) -> String {
        switch change {
        case .put(let row):
            let collection = row.collection.isEmpty ? "" : " of \(row.collection)"
            let replicas = row.replicas.map { "\($0.role) \(text([$0.directory]))" }
            return "volume \(row.id)\(collection): "
                + (["\(row.stage)", "replication \(row.replication)", "epoch \(row.epoch)"]
                + replicas)
                .joined(separator: ", ")
        case .drop(let id, _): return "volume \(id): forgotten"
        case .putDirectory(let row):
            return "directory \(text([row.id])): \(row.path) on \(row.url), "
                + (row.lastSeen == 0 ? "connected" : "disconnected")
        case .dropDirectory(let id): return "directory \(text([id])): forgotten"
        case .replaceRule(_, with: let rule):
            return "rule \(rule.name.text): \(rule.flags.isEmpty ? "removed" : rule.flags)"
        case .replaceSite(_, with: let site):
            return "this site's role in a mirror: \(site.state.role)"
        case .replaceChoice(_, with: let choice):
            return "default replication \(choice.setting)"
                + (choice.coversExisting ? ", also for volumes with one copy" : "")
        }
    }

    private static func text(_ marks: [DirectoryID]) -> String {
        marks.isEmpty
            ? "any directory" : marks.map { Hexadecimal.text($0.bits) }.joined(separator: ", ")
    }
}
