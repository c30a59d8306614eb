import ClusterClient
import CommandSupport
import Flags
import Model
import Needles
import Platform
import ReplicaControl
import VolumeCopy

extension VolumeOnDisk {
    /// Writes the JSON fields that identify the volume.
    func identify(in json: inout JSONWriter) {
        json.field("volume", name.id)
        json.field("collection", PathText.shown(name.collection))
        json.field("dir", PathText.shown(directory))
    }

    /// Reads the volume without changing it, and counts its live files and its damaged regions.
    func survey() throws -> (files: Int, garbage: UInt64, damages: Int) {
        var files = 0
        var garbage = UInt64(0)
        var damages = 0
        try openReadOnly().scan(includingObsolete: true) { item in
            switch item {
            case .file, .unreadable: files += 1
            case .obsolete(_, let range, _): garbage += UInt64(range.count)
            case .damage: damages += 1
            }
            return true
        }
        return (files, garbage, damages)
    }

    fileprivate func checkNoWriter() throws(NeedleError) {
        guard OfflineDirectory.isOpenForWriting(dataPath) else { return }
        throw .inUse(directory: directory, pid: nil)
    }
}

extension [VolumeOnDisk] {
    /// Throws if weed or SeaweedFS uses the directory of a volume, without writing to the lock file.
    func checkUnused() throws(CommandFailure) {
        for directory in Set(map(\.directory)).sorted() {
            do throws(DirectoryLock.Failure) {
                _ = try DirectoryLock(sharing: directory + "/volume.lock")
            } catch {
                guard case .held(let pid) = error else { continue }
                throw CommandFailure(NeedleError.inUse(directory: directory, pid: pid))
            }
        }
        do {
            for volume in self { try volume.checkNoWriter() }
        } catch {
            throw CommandFailure(error)
        }
    }
}

/// The flags by which offline commands select volumes in some directories.
struct VolumeSelection {
    private let dir: String?
    let indexDirectory: String?
    /// The value of `-collection`, or `nil` if the flag is absent.
    var givenCollection: String?
    var numbers: VolumeArguments
    private var chosenID: VolumeID?

    /// The selected ids, which ``check(needsTarget:)`` validates; empty for all volumes.
    var ids: [VolumeID] { chosenID.map { [$0] } ?? (try? numbers.ids(lowest: 0)) ?? [] }

    /// The id if exactly one volume is selected; setting it narrows the selection to that volume.
    var volumeID: VolumeID? {
        get { ids.count == 1 ? ids.first : nil }
        set { chosenID = newValue }
    }

    /// Reads the flags; the command reads the arguments of ``numbers`` after its own flags.
    init(_ flags: FlagReader, all: String? = nil) {
        dir = flags.path(
            "dir", isList: true,
            "The data directory, or several with commas. Default: the current one.")
        indexDirectory = flags.path(
            "dir.idx", "The index directory, if the server uses one."
        ).flatMap { $0.isEmpty ? nil : $0 }
        givenCollection = flags.optional("collection", "Only volumes of this collection.")
        numbers = VolumeArguments(flag: flags, all: all)
    }

    /// Directories that override `-dir`, such as those given as positional arguments.
    var namedDirectories: [String]?

    var collection: String { givenCollection ?? "" }
    var hasDirFlag: Bool { dir != nil }

    var directories: [String] {
        if let namedDirectories { return namedDirectories }
        guard let dir else { return ["."] }
        // Try the whole value first, since a directory name may contain a comma.
        let list = PosixDisk().exists(dir) ? [dir] : CommaList.items(dir)
        return list.isEmpty ? [dir] : list
    }

    /// The library's store that `-dir` names, if it names one and no volume.
    var blobStore: OfflineBlobs? {
        directories.count == 1 && ids.isEmpty ? OfflineBlobs(in: directories[0]) : nil
    }

    /// Validates the flags; with `needsTarget`, either `-volumeId` or `-dir` is required.
    func check(needsTarget: Bool = true) throws {
        guard VolumeName.isValid(collection: collection) else {
            throw UsageError("-collection=\(collection) is not a collection name")
        }
        guard try !numbers.ids(lowest: 0).isEmpty || !needsTarget || chosenID != nil || dir != nil
        else {
            throw UsageError(
                "name volumes by id, or all volumes of a directory with -dir")
        }
    }

    /// Like ``dataFiles(missing:)``, and notes the other selected volumes as ``Omissions``.
    func volumes(
        missing: (String) -> CommandFailure = { CommandFailure($0) }
    ) throws(CommandFailure) -> [VolumeOnDisk] {
        // An unreadable directory is reported below, with the exit code that fits its cause.
        Omissions.note((try? omittedVolumes())?.omission)
        return try dataFiles(missing: missing)
    }

    /// Returns the selected volumes that have files in the directories, but no data file.
    func omittedVolumes() throws(CommandFailure) -> [OmittedVolume] {
        let ids = Set(ids)
        return try OmittedVolume.all(in: directories, indexDirectory: indexDirectory).filter {
            (ids.isEmpty || ids.contains($0.name.id))
                && (collection.isEmpty || collection.isExactly($0.name.collection))
        }
    }

    /// Returns the selected data files sorted by id, exactly one for each selected id.
    ///
    /// `missing` builds the error for an id that is in none of the directories. With
    /// `allowsReplicas`, the result has every replica of a selected id.
    func dataFiles(
        allowsReplicas: Bool = false,
        missing: (String) -> CommandFailure = { CommandFailure($0) }
    ) throws(CommandFailure) -> [VolumeOnDisk] {
        var found: [VolumeOnDisk] = []
        for directory in directories {
            guard OfflineBlobs(in: directory) == nil else {
                throw CommandFailure(
                    "\(directory) is a BlobStore of the Swift library, and has no volumes: only `weed "
                        + "index list` and `weed compact` take it, as their only -dir")
            }
            do throws(NeedleError) {
                found += try VolumeContents.volumes(in: directory).map {
                    VolumeOnDisk(directory: directory, indexDirectory: indexDirectory, name: $0)
                }
            } catch {
                throw CommandFailure(error)
            }
        }
        let named = found.filter { $0.name.collection.utf8.elementsEqual(collection.utf8) }
        guard !ids.isEmpty else {
            return (collection.isEmpty ? found : named).sorted { $0.name.id < $1.name.id }
        }
        let candidates = Dictionary(grouping: found, by: \.name.id)
        let chosen = try ids.map { id throws(CommandFailure) in
            try choose(
                id, from: candidates[id] ?? [], allowsReplicas: allowsReplicas, missing: missing)
        }
        return chosen.flatMap(\.self)
    }

    private func choose(
        _ volumeID: VolumeID, from found: [VolumeOnDisk], allowsReplicas: Bool,
        missing: (String) -> CommandFailure
    ) throws(CommandFailure) -> [VolumeOnDisk] {
        var matches = found.filter { $0.name.collection.utf8.elementsEqual(collection.utf8) }
        if matches.isEmpty, collection.isEmpty { matches = found }
        guard (allowsReplicas ? Set(matches.map(\.name)).count : matches.count) < 2 else {
            throw CommandFailure(
                "volume \(volumeID) exists \(matches.count) times, as "
                    + matches.map(\.dataPath).joined(separator: " and ")
                    + "; choose one with -dir or -collection")
        }
        if !matches.isEmpty { return matches }
        let file = VolumeName(collection: collection, id: volumeID)
        throw missing(
            "volume \(volumeID) is not in \(directories.joined(separator: ", ")): there is no "
                + "\(file).dat\(collection.isEmpty ? " or *_\(volumeID).dat" : ""); -dir and "
                + "-collection say where to look")
    }
}

/// A command's result for one volume.
struct VolumeResult {
    var text: String
    /// Writes the result's fields to the volume's JSON object.
    var fields: (inout JSONWriter) -> Void
    /// Lines for standard error.
    var notes: [String] = []
    /// A failure to report in addition to the result.
    var failure: CommandFailure?
}

extension VolumeSelection {
    /// Runs `body` on each volume and prints the results.
    ///
    /// One volume's failure does not stop the others. If one id is selected, the JSON output is a
    /// single object. Otherwise it is an array, in which a failed volume has an `error` field.
    func report(
        on volumes: [VolumeOnDisk], as format: OutputFormat,
        _ body: (VolumeOnDisk) throws(NeedleError) -> VolumeResult
    ) throws(CommandFailure) {
        var output = StandardOutput()
        var objects: [(inout JSONWriter) -> Void] = []
        var failures = VolumeFailures(isSingle: volumeID != nil)
        for volume in volumes {
            do throws(NeedleError) {
                let result = try body(volume)
                for note in result.notes { Terminal.error("weed: \(note)") }
                if format == .text { output.line(result.text) }
                output.flush()
                objects.append { json in
                    volume.identify(in: &json)
                    result.fields(&json)
                }
                if let failure = result.failure { failures.add(failure, of: volume) }
            } catch {
                guard failures.add(CommandFailure(error), of: volume), volumeID == nil else {
                    continue
                }
                objects.append { json in
                    volume.identify(in: &json)
                    json.field("error", PathText.shown(error.description))
                }
            }
        }
        var json = JSONWriter(pretty: true)
        if volumeID == nil {
            json.array { json in for object in objects { json.object(object) } }
        } else if let object = objects.first {
            json.object(object)
        }
        if format == .json, !json.bytes.isEmpty { output.line(json.text) }
        if volumes.isEmpty { noteNoVolumes() }
        try output.finish()
        try failures.check(of: volumes.count)
    }

    /// Like ``report(on:as:_:)``, but locks the directories so that `body` can modify the volumes.
    func reportLocked(
        on volumes: [VolumeOnDisk], as format: OutputFormat,
        _ body: (VolumeOnDisk, OfflineDirectory) throws(NeedleError) -> VolumeResult
    ) throws(CommandFailure) {
        if let indexDirectory, !PosixDisk().exists(indexDirectory) {
            throw CommandFailure.state("-dir.idx=\(indexDirectory) does not exist")
        }
        // Take all locks first, so that no server can start between two volumes.
        var locks: [String: OfflineDirectory] = [:]
        for volume in volumes where locks[volume.directory] == nil {
            do throws(NeedleError) {
                locks[volume.directory] = try OfflineDirectory(volume.directory)
            } catch {
                throw CommandFailure(error)
            }
        }
        try report(on: volumes, as: format) { volume throws(NeedleError) in
            guard let lock = locks[volume.directory] else {
                preconditionFailure("the directory of every volume is locked")
            }
            try volume.checkNoWriter()
            return try body(volume, lock)
        }
    }

    func noteNoVolumes() {
        Terminal.error("weed: no matching volumes in \(directories.joined(separator: ", "))")
    }
}

/// The failures of a command that goes through several volumes.
struct VolumeFailures {
    /// Whether a single volume was selected; the command then exits with that volume's error.
    let isSingle: Bool
    var all: [CommandFailure] = []

    /// Records a volume's failure, and returns whether it was recorded.
    ///
    /// If several volumes were selected, the failure of a volume that was deleted meanwhile is
    /// ignored.
    @discardableResult
    mutating func add(_ failure: CommandFailure, of volume: VolumeOnDisk) -> Bool {
        guard isSingle || PosixDisk().exists(volume.dataPath) else { return false }
        if !isSingle { Terminal.error("weed: \(volume.dataPath): \(failure)") }
        all.append(failure)
        return true
    }

    func check(of count: Int) throws(CommandFailure) {
        guard let first = all.first else { return }
        throw isSingle ? first : CommandFailure("\(all.count) of \(count) volumes failed")
    }
}
