internal import ClusterClient
internal import Model
internal import Platform

/// How many generations each volume keeps: the number that was last given for a scope that contains it.
struct Retention: Codable, Sendable, Equatable {
    struct Collection: Codable, Sendable, Equatable {
        var name: String
        var keeps: Int
    }

    private static let fileName = "retention.json"

    private var keeps = BackupOptions.usualGenerations
    private var collections: [Collection] = []
    /// By volume id.
    private var volumes: [String: Int] = [:]

    /// Reads the numbers of a directory.
    ///
    /// Without an intact file, as in a directory of 0.2, each volume has the number of the last run that saved it.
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

    /// Sets the number of a scope, which has these volumes now.
    mutating func set(_ number: Int, for scope: VolumeScope, with ids: some Sequence<VolumeID>) {
        if let id = scope.volume {
            volumes["\(id)"] = number
        } else if let name = scope.collection {
            for id in ids { volumes["\(id)"] = nil }
            collections.removeAll { $0.name.isExactly(name) }
            collections.append(Collection(name: name, keeps: number))
        } else {
            (keeps, collections, volumes) = (number, [], [:])
        }
    }

    func save(in directory: BackupDirectory) throws {
        try RecordFile.write(self, to: Retention.fileName, in: directory.folder, on: directory.disk)
    }
}
