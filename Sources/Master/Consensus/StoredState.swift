import Allocation
import Model
public import Raft

/// The state obtained by replaying a stopped master's log, including uncommitted entries.
public struct StoredState: Sendable {
    let state: MasterState

    /// Replays the log on top of its snapshot; throws if this release cannot decode either.
    public init(_ image: LogImage) throws {
        var state =
            try image.snapshot.map { try MasterState(decoding: $0.state, pages: $0.pages) }
            ?? MasterState()
        for entry in image.entries
        where entry.index > (image.snapshot?.index ?? 0) && entry.type == EntryType.command.rawValue
        {
            _ = state.apply(try MasterCommand(decoding: entry.payload))
        }
        self.state = state
    }

    /// A line for the operator that says whether the catalog is on, and gives its size.
    public var catalogSummary: String {
        let catalog = state.catalog
        guard catalog.isEnabled else { return "off" }
        return "on: \(Quantity.count(catalog.volumeCount, "volume")), "
            + "\(Quantity.count(catalog.replicaCount, "replica")), "
            + Quantity.count(catalog.directories.count, "directory", "directories")
            + (newestFeature.map { "; \($0)" } ?? "")
    }

    /// What has raised the format of the state, and so prevents a rollback.
    private var newestFeature: String? {
        switch state.format {
        case .basic, .catalog: nil
        case .erasureCoding: "erasure coding was used"
        case .rules: "rules were used (\(state.catalog.rules.count) now)"
        case .sites: "a mirror was used"
        case .tiers: "the tier was used"
        case .buckets: "a bucket or a rule with writableVolumes was used"
        }
    }

    /// The encoded Raft commands that restore the active drains after a forced recovery.
    ///
    /// They are needed because ``RescueMargins/recovery`` clears all drains.
    public var drainCommands: [[UInt8]] {
        guard let keys = state.legacyMembership.members[LegacyMembership.drained] else {
            return []
        }
        return [MasterCommand.setLegacyMembers(LegacyMembership.drained, keys).encoded]
    }
}
