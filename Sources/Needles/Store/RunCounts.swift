import Locks
import Model
import Platform

/// Detects an older copy of a data directory, which has the same id as the current one.
///
/// Each start and stop of the server raises a count for each directory, first in that directory and
/// then in all others. A directory whose own count is below another's record has missed a run.
final class RunCounts: Sendable {
    /// The name of the file that has a line with the id and the count of each directory.
    private static let name = "volume-runs"
    /// The file that marks an older copy; operators remove it to go on with that copy.
    private static let markName = "outdated-copy"
    private static let textLimit = 1 << 20

    private struct State {
        /// The highest recorded count for each directory id.
        var counts: [String: UInt64] = [:]
        /// The positions of the directories that are older copies.
        var outdated: Set<Int> = []
    }

    private let configuration: StoreConfiguration
    private let ids: [String]
    /// The directories that keep the counts.
    private let places: [String]
    private let state: Mutex<State>
    /// Serializes the writes, which must not hold the lock that heartbeats take.
    private let writing = Mutex(())

    /// Reads the counts, and marks each older copy for which `isAtRisk`; blocks.
    ///
    /// Returns `nil` if no second directory could remember the counts.
    init?(_ configuration: StoreConfiguration, ids: [String], isAtRisk: (Int) -> Bool) {
        let paths = configuration.directories.map(\.path)
        let own = Set(paths.map(absolutePath))
        let others = [configuration.masterDirectory].compactMap(\.self).filter {
            !own.contains(absolutePath($0))
        }
        guard paths.count + others.count > 1 else { return nil }
        self.configuration = configuration
        self.ids = ids
        places = zip(paths, ids).filter { !$1.isEmpty }.map(\.0) + others
        let disk = configuration.disk
        var state = State()
        let found = Dictionary(places.map { ($0, Self.read(in: $0, on: disk)) }) { $1 }
        for case let counts? in found.values { state.counts.merge(counts, uniquingKeysWith: max) }
        for (number, path) in paths.enumerated() {
            // An unreadable file says nothing about the directory's age.
            guard case let counts?? = found[path] else { continue }
            let mark = "\(path)/\(Self.markName)"
            if (counts[ids[number]] ?? 0) < (state.counts[ids[number]] ?? 0), isAtRisk(number) {
                let text =
                    "# This is an older copy of the directory. Remove this file to accept that.\n"
                try? disk.replaceFile(mark, in: path, with: Array(text.utf8))
                state.outdated.insert(number)
            } else if disk.exists(mark) {
                state.outdated.insert(number)
            }
        }
        self.state = Mutex(state)
    }

    /// Returns `nil` if the file exists, but cannot be read.
    private static func read(in directory: String, on disk: any Disk) -> [String: UInt64]? {
        let path = "\(directory)/\(name)"
        guard disk.exists(path) else { return [:] }
        guard let bytes = try? disk.readFile(path, limit: textLimit) else { return nil }
        var counts: [String: UInt64] = [:]
        for line in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
            let fields = line.split(separator: " ")
            guard fields.count == 2, let count = UInt64(fields[1]), count < 1 << 62 else {
                return nil
            }
            counts[String(fields[0])] = count
        }
        return counts
    }

    /// The message for each older copy, by its path.
    var problems: [String: String] {
        let paths = state.withLock { $0.outdated }.map { configuration.directories[$0].path }
        return Dictionary(
            paths.map { ($0, DirectoryProblem.outdated(mark: "\($0)/\(Self.markName)")) }
        ) { $1 }
    }

    /// Counts a start or a stop; blocks.
    func advance() {
        writing.withLock { _ in
            let before = state.withLock { $0 }
            var counts = before.counts
            for (number, id) in ids.enumerated() where !id.isEmpty {
                // The count of an older copy stays, or the current disk would look old when it is back.
                guard !before.outdated.contains(number) else { continue }
                var raised = counts
                raised[id, default: 0] += 1
                if write(raised, in: configuration.directories[number].path) { counts = raised }
            }
            state.withLock { [counts] in $0.counts = counts }
            let unmarked = before.outdated.filter { !isMarked($0) }.map {
                configuration.directories[$0].path
            }
            // Without its mark, an older copy has to be found again by its count.
            for path in places where !unmarked.contains(path) { _ = write(counts, in: path) }
        }
    }

    /// Forgets an older copy whose mark was removed, and returns whether it did; blocks.
    func forgetIfAccepted(_ number: Int) -> Bool {
        let path = configuration.directories[number].path
        guard state.withLock({ $0.outdated.contains(number) }), !isMarked(number),
            Self.read(in: path, on: configuration.disk)?[ids[number]]
                == state.withLock({ $0.counts[ids[number]] })
        else { return false }
        state.withLock { _ = $0.outdated.remove(number) }
        return true
    }

    private func isMarked(_ number: Int) -> Bool {
        configuration.disk.exists("\(configuration.directories[number].path)/\(Self.markName)")
    }

    private func write(_ counts: [String: UInt64], in directory: String) -> Bool {
        // Below the mount point of an unmounted disk, the write would succeed and count for that disk.
        let isMounted =
            !configuration.directories.contains { $0.path == directory }
            || configuration.disk.exists(directory + "/vol_dir.uuid")
        guard isMounted else { return false }
        let text = counts.sorted(by: <).map { "\($0) \($1)\n" }.joined()
        let path = "\(directory)/\(Self.name)"
        return (try? configuration.disk.replaceFile(path, in: directory, with: Array(text.utf8)))
            != nil
    }
}

extension VolumeStore {
    /// The messages about directories that are older copies, by path.
    package var outdatedDirectories: [String: String] { runs?.problems ?? [:] }
}
