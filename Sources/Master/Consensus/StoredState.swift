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
    }

    /// The level of the state's format, which decides the releases that can open it.
    public var formatLevel: Int { Int(state.format.rawValue) }

    /// The encoded Raft commands that restore the active drains after a forced recovery.
    ///
    /// They are needed because ``RescueMargins/recovery`` clears all drains.
    public var drainCommands: [[UInt8]] {
        state.drains.isEmpty ? [] : [state.encode(.setDrains(state.drains))]
    }
}
