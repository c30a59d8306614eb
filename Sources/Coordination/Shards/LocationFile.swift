import Locks
import Log
import Platform

/// Loads and saves the ``SavedLocations`` of one directory.
final class LocationFile: Sendable {
    private struct State {
        var stored = SavedLocations()
        /// Whether the present series of failed saves has been logged.
        var hasWarned = false
    }

    private let directory: ShardDirectory
    private let logger: Logger
    /// The state, or `nil` while a save uses it.
    private let state = Mutex<State?>(State())

    init(in directory: ShardDirectory, logger: Logger) {
        self.directory = directory
        self.logger = logger
    }

    private var path: String { "\(directory.path)/\(SavedLocations.fileName)" }

    /// Returns what the file has, which is nothing if it cannot be read.
    func load() -> SavedLocations {
        guard directory.disk.exists(path) else { return SavedLocations() }
        let bytes = try? directory.disk.readFile(path, limit: SavedLocations.sizeLimit)
        let stored = SavedLocations(parsing: bytes ?? [])
        state.withLock { $0?.stored = stored }
        return stored
    }

    /// Makes the file hold `locations`, unless it does already.
    func save(_ locations: SavedLocations) {
        guard var own = state.withLock({ $0.take() }) else { return }
        defer { state.withLock { [own] in $0 = own } }
        let disk = directory.disk
        guard locations != own.stored, !disk.isReadOnly(at: directory.path) else { return }
        do throws(DiskError) {
            if locations.entries.isEmpty {
                try disk.remove(path)
            } else {
                try disk.replaceFile(path, in: directory.path, with: locations.bytes)
            }
            own = State(stored: locations)
        } catch {
            guard !exchange(&own.hasWarned, with: true) else { return }
            logger.warning("cannot save where the shards of encoded volumes are: \(error)")
        }
    }
}
