import FoundationEssentials
import Model
import Platform

/// The file in which a process's directories remember where each of them is mounted.
///
/// One directory that is present is enough to notice that the disk of another is not.
struct SiteRecords: Sendable {
    static let name = "mounts.json"
    private static let fileLimit = 4 << 20
    /// The most directories that are remembered; the oldest records are dropped.
    private static let countLimit = 256

    private struct Entry: Codable, Equatable {
        /// The Unix time of the last change; the newest entry of a path wins.
        var time: UInt64
        var directory: DirectorySite.Record
    }

    /// The directory that systemd keeps for the service, which outlasts all of its data disks.
    private static var serviceDirectory: [String] {
        Weed.variable("STATE_DIRECTORY")?.split(separator: ":").prefix(1).map(String.init) ?? []
    }

    private var entries: [String: Entry] = [:]

    /// Reads the files of `directories` and of the service's directory, except unreadable ones.
    init(in directories: [String]) {
        for entry in Set(directories + Self.serviceDirectory).sorted().flatMap(Self.read)
        where entries[entry.directory.path].map({ $0.time < entry.time }) ?? true {
            entries[entry.directory.path] = entry
        }
    }

    private static func read(in directory: String) -> [Entry] {
        let bytes = try? PosixDisk().readFile("\(directory)/\(name)", limit: fileLimit)
        let entries = bytes.flatMap { try? JSONDecoder().decode([Entry].self, from: Data($0)) }
        return entries?.filter { $0.time < .max } ?? []
    }

    subscript(path: String) -> DirectorySite.Record? {
        entries[MountTable.resolved(path, followsLinks: false)]?.directory
    }

    /// Returns whether a directory has the newest record of itself, as one that was moved does.
    ///
    /// A store that was left under a mount point has an older record, or none.
    func isCurrent(_ path: String) -> Bool {
        entries[MountTable.resolved(path, followsLinks: false)].map(Self.read(in: path).contains)
            ?? false
    }

    /// Returns why a directory must not be used, given only the records that its service keeps.
    static func absence(of path: String, _ kind: DirectorySite.Kind) -> String? {
        DirectorySite(path, kind).absence(after: SiteRecords(in: [])[path]).map { "\(path): \($0)" }
    }

    /// Records directories that are in use, in `keepers` and in the service's directory.
    ///
    /// - Returns: The failures, none of which stops a server: its disk may be full or read-only.
    func save(_ sites: [DirectorySite], in keepers: [String]) -> [DiskError] {
        let keepers = Set(keepers + Self.serviceDirectory).sorted()
        let table = sites.first?.table
        let points = (keepers.map { MountTable.resolved($0) } + sites.map(\.resolved)).map {
            table?.mount(holding: $0)?.point
        }
        var entries = entries
        // Directories on one mount come and go together, so they could tell each other nothing.
        for site in sites {
            let record = site.record
            guard Set(points).count > 1 || site.hasConsent || self[record.path] != nil else {
                continue
            }
            let old = entries[record.path]
            guard old?.directory != record else { continue }
            entries[record.path] = Entry(
                time: max(WallClock.seconds, (old?.time ?? 0) + 1), directory: record)
        }
        let newest = entries.values.sorted {
            ($0.time, $0.directory.path) > ($1.time, $1.directory.path)
        }
        let kept = Array(newest.prefix(Self.countLimit))
        var failures: [DiskError] = []
        for keeper in keepers
        where Self.read(in: keeper) != kept && !PosixDisk().isReadOnly(at: keeper) {
            guard let data = try? JSONEncoder().encode(kept) else { continue }
            do throws(DiskError) {
                try PosixDisk().replaceFile("\(keeper)/\(Self.name)", in: keeper, with: Array(data))
            } catch {
                failures.append(error)
            }
        }
        if failures.isEmpty {
            for site in sites { site.spendConsent(isRecorded: !keepers.isEmpty) }
        }
        return failures
    }
}
