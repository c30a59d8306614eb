import ClusterClient
import Model
import Platform

/// The number of generations (numbered backups) to keep for each volume.
///
/// The count comes from the last run that covered the volume and had the `-generations` flag.
struct Retention: Codable, Sendable, Equatable {
    struct Collection: Codable, Sendable, Equatable {
        var name: String
        var keeps: Int
    }

    private static let fileName = "retention.json"

    private var keeps = BackupOptions.defaultGenerations
    private var collections: [Collection] = []
    /// Counts for single volumes, keyed by volume id.
    private var volumes: [String: Int] = [:]

    /// Reads the retention settings of a backup directory.
    ///
    /// The settings file may be damaged or missing. Each volume then keeps as many generations as
    /// its most recent backup run did.
    init(of directory: BackupDirectory, newest: Generation?) throws {
        let path = "\(directory.folder)/\(Retention.fileName)"
        if directory.disk.exists(path) {
            do {
                self = try RecordFile.read(Retention.self, at: path, on: directory.disk)
                return
            } catch let error as ClientFailure where !error.isPermanent {
                directory.console.notice("\(error); pass -generations to set the numbers anew")
            }
        }
        keeps = newest?.keeps ?? keeps
        var runs: [Int: Int] = [:]
        for id in try directory.volumes() {
            guard let number = try directory.history(of: id).generations().last else { continue }
            runs[number] = runs[number] ?? (try? directory.generation(number).keeps) ?? keeps
            if runs[number] != keeps { volumes["\(id)"] = runs[number] }
        }
    }

    subscript(name: VolumeName) -> Int {
        volumes["\(name.id)"] ?? collections.first { $0.name.isExactly(name.collection) }?.keeps
            ?? keeps
    }

    /// Sets the count for `scope`, whose current volumes are `ids`.
    mutating func set(_ number: Int, for scope: VolumeScope, with ids: some Sequence<VolumeID>) {
        if scope.namesVolumes {
            for id in ids { volumes["\(id)"] = number }
        } else if let name = scope.collection {
            for id in ids { volumes["\(id)"] = nil }
            collections.removeAll { $0.name.isExactly(name) }
            collections.append(Collection(name: name, keeps: number))
        } else {
            keeps = number
            collections = []
            volumes = [:]
        }
    }

    func save(in directory: BackupDirectory) throws {
        try RecordFile.write(self, to: Retention.fileName, in: directory.folder, on: directory.disk)
    }
}
