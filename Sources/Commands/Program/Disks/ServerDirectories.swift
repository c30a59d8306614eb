import ClusterClient
import CommandSupport
import Log
import Model
import Needles
import Platform

/// The directories that one server process writes to, each of which ``DirectorySite`` judges.
///
/// All methods block for as long as the disks do.
struct ServerDirectories: Sendable {
    private let data: [String]
    private let indexes: String?
    private let master: String?
    /// The volumes that each data directory last held, as far as anybody remembers.
    private let volumes: [String: [VolumeID]]

    /// Takes the directories of a volume server and of a master; `recalled` comes from the masters.
    init(_ volume: VolumeSettings?, master: String?, recalled: [DirectoryRecord] = []) {
        data = volume?.directories.map(\.path) ?? []
        indexes = volume?.indexDirectory
        self.master = master
        var store = volume.map { StoreConfiguration($0) }
        store?.recalledDirectories = recalled
        // The lists can be long, and matter only for a directory that is missing.
        if data.allSatisfy(PosixDisk().exists) { store = nil }
        volumes = store.map(VolumeStore.lastVolumes) ?? [:]
    }

    private var places: [(path: String, kind: DirectorySite.Kind)] {
        var places = data.map { (path: $0, kind: DirectorySite.Kind.data) }
        for case (let path?, let kind) in [
            (master, DirectorySite.Kind.master), (indexes, .indexes),
        ]
        where !places.contains(where: { Self.parts($0.path) == Self.parts(path) }) {
            places.append((path, kind))
        }
        return places
    }

    private static func parts(_ path: String) -> [String] {
        PathText.components(MountTable.resolved(path, followsLinks: false))
    }

    /// Returns why each directory that must not be used is absent, by its path.
    func absences() -> [String: String] {
        let places = places
        let records = SiteRecords(in: places.map(\.path))
        var found: [String: String] = [:]
        for site in DirectorySite.examine(places) {
            // A directory that was moved has the newest record of itself, and belongs where it is.
            let record = records.isCurrent(site.path) ? site.record : records[site.path]
            found[site.path] = site.absence(after: record, volumes: volumes[site.path])
        }
        // Creating a directory would also create the missing one that it is in.
        for case let inner? in [master, indexes] where found[inner] == nil {
            let outer = places.first {
                found[$0.path] != nil && Self.parts(inner).starts(with: Self.parts($0.path))
            }
            found[inner] = outer.flatMap { found[$0.path] }
        }
        return found
    }

    /// Returns why the volume server has nothing to start with, given the ``absences()``.
    func obstacle(among absences: [String: String]) -> String? {
        if let indexes, let reason = absences[indexes] { return "\(indexes): \(reason)" }
        guard let first = data.first, data.allSatisfy({ absences[$0] != nil }) else { return nil }
        return absences[first].map { "\(first): \($0)" }
    }

    /// Records where the directories are, except those in `unused`.
    func record(except unused: [String] = [], logger: Logger) {
        let places = places
        let sites = DirectorySite.examine(places.filter { !unused.contains($0.path) })
        let records = SiteRecords(in: places.map(\.path))
        if let failure = records.save(sites, in: sites.map(\.path)).first {
            logger.warning("cannot record where the directories are mounted: \(failure)")
        }
    }

    /// Returns whether a restart would take up a directory that the server is running without.
    func canTakeUp(_ path: String, absences: [String: String]) -> Bool {
        guard absences[path] == nil else { return false }
        guard data.contains(path) else { return true }
        // The disk of another cluster would fail the restart, and so take the other disks down.
        let file = ClusterFile(directories: data.filter { absences[$0] == nil }, logger: .silent)
        return (try? file.load()) != nil && (try? VolumeStore.claim(directory: path)) != nil
    }
}
