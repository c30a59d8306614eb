import ClusterClient
import Model
import Needles
import Platform

/// The generations (numbered backups) of one volume.
///
/// Each generation has a JSON metadata file that names its data file. Several generations can share
/// one data file.
struct VolumeHistory: Sendable {
    let volume: VolumeID
    let folder: String
    /// The backup directory.
    let root: String
    let disk: any BackupDisk

    /// The folder that holds an unfinished transfer.
    var incoming: String { folder + "/incoming" }

    func path(of file: String) -> String { "\(folder)/\(file)" }

    /// Returns the volume's generation numbers in ascending order.
    func generations() throws -> [Int] { try RecordFile.numbers(in: folder, on: disk) }

    func backup(_ generation: Int) throws -> VolumeBackup {
        try RecordFile.read(VolumeBackup.self, at: path(of: "\(generation).json"), on: disk)
    }

    /// Returns the newest generation, or `nil` if there is none or its metadata file is damaged.
    func newest() throws -> VolumeBackup? { try generations().last.flatMap { try? backup($0) } }

    /// Returns the newest generation, skipping those whose metadata file is damaged.
    func newestIntact() throws -> VolumeBackup? {
        try generations().reversed().lazy.compactMap { try? backup($0) }.first
    }

    /// The newest generation in which the volume existed.
    func newestWithContent() throws -> VolumeBackup? {
        try generations().reversed().lazy.compactMap { try? backup($0) }.first { $0.content != nil }
    }

    /// Returns the volume's newest backup as of generation `number`, or `nil` if it had none yet.
    ///
    /// Throws if that backup was pruned.
    func backup(asOf number: Int) throws -> VolumeBackup? {
        let all = try generations()
        let found = all.last { $0 <= number }
        if found != number, let later = all.first(where: { $0 > number }) {
            let next = try backup(later)
            if found == nil, next.first > number { return nil }
            guard found != nil, next.previous == found else {
                throw ClientFailure(
                    "its generation \(number) was pruned; it has \(all.listed(50))")
            }
        }
        return try found.map(backup)
    }

    /// Saves `content` as a generation of the volume; `nil` means that the volume was deleted.
    func commit(_ content: VolumeBackup.Content?, of info: VolumeInfo, generation: Int) throws {
        let earlier = try generations().filter { $0 < generation }
        let last = try newest()
        let backup = VolumeBackup(
            volume: volume, collection: info.collection, replication: "\(info.replication)",
            ttl: "\(info.ttl)", diskType: info.diskType, hasOwnSettings: true,
            generation: generation,
            first: last?.first ?? earlier.first ?? generation,
            // A resumed run reuses the `previous` that it saved before the interruption, because
            // the previous generation may have been pruned since.
            previous: last?.generation == generation ? last?.previous : earlier.last,
            content: content)
        if let last, last.name != backup.name {
            try DetachedCopy.unlink(last.name, from: root, on: disk)
        }
        // Sync a new data file's directory entry first, so that a power failure cannot leave a
        // metadata file without its data file.
        if content?.file != last?.content?.file { try disk.syncDirectory(folder) }
        try RecordFile.write(backup, to: "\(generation).json", in: folder, on: disk)
        try discardIncoming()
    }

    /// Returns whether a volume's last `backup` explains why the cluster no longer has the volume.
    ///
    /// It does if the backup marks the volume as deleted, or if the volume has a TTL and all its
    /// files have expired. The cluster forgets an expired volume instead of listing it as deleted.
    func hasExpired(_ backup: VolumeBackup, at time: TrustedTime) -> Bool {
        guard let content = backup.content else { return true }
        guard !backup.ttl.isEmpty else { return false }
        let image = try? VolumeImage(
            path(of: content.file), volume: backup.volume, length: content.length)
        // A record or a backup that cannot be read may hold a file that is still wanted.
        let hasWantedFile =
            (try? image?.contains { !($0.needle?.isDisposable(at: time) ?? false) }) ?? true
        return !hasWantedFile
    }

    /// Reads the data file of a backup, and returns how many files it has.
    func fileCount(of backup: VolumeBackup) throws -> UInt64 {
        guard let content = backup.content else { return 0 }
        let image = try VolumeImage(path(of: content.file), volume: volume, length: content.length)
        // A damaged data file may hide files, so it never counts as empty.
        let isReadable = image.length == content.length && image.gaps.isEmpty
        return max(image.fileCount, isReadable ? 0 : 1)
    }

    func discardIncoming() throws {
        guard disk.exists(incoming) else { return }
        // The entries may be index folders, so remove each one separately.
        for name in try disk.list(incoming) { try disk.remove("\(incoming)/\(name)") }
        try disk.remove(incoming)
    }

    /// Removes all but the newest `count` of the generations up to `number`, and except `spared`.
    ///
    /// - Returns: The numbers of the removed generations.
    func prune(keeping count: Int, upTo number: Int, sparing spared: Int? = nil) throws -> [Int] {
        guard try mayHaveSurplus(keeping: count, upTo: number),
            let (kept, expendable) = try divide(keeping: count, upTo: number, sparing: spared)
        else { return [] }
        try remove(expendable.map(\.number), keepingFilesOf: kept)
        return expendable.map(\.number)
    }

    /// Returns `false` if pruning would remove nothing, and that shows without reading all generations.
    private func mayHaveSurplus(keeping count: Int, upTo number: Int) throws -> Bool {
        let files = try disk.listIfPresent(folder)
        let numbers = RecordFile.numbers(among: files)
        guard let newest = numbers.last, numbers.count(where: { $0 <= number }) <= count else {
            return true
        }
        return files.filter { $0.hasSuffix(".dat") } != [(try? backup(newest))?.content?.file]
    }

    /// Returns the oldest generations whose removal would free a data file, if there are any.
    ///
    /// They include neither `spared` nor the newest generation in which the volume existed.
    func oldestCopy(sparing spared: Int?) throws -> [Int] {
        guard let newest = try newestWithContent()?.generation,
            let (kept, expendable) = try divide(keeping: 1, upTo: newest, sparing: spared)
        else { return [] }
        let needed = Set(kept.compactMap { $0.content?.file })
        guard let file = expendable.compactMap(\.file).first(where: { !needed.contains($0) })
        else { return [] }
        return expendable.filter { $0.file == file }.map(\.number)
    }

    /// Removes the generations that ``oldestCopy(sparing:)`` names, and returns their numbers.
    func removeOldestCopy(sparing spared: Int?) throws -> [Int] {
        try removeCopy(try oldestCopy(sparing: spared))
    }

    /// Returns the generations of the oldest data file, if the newest backup is a whole other copy.
    func replacedCopy() throws -> [Int] {
        guard let newest = try newest(), let content = newest.content, content.isWhole,
            hasAll(of: content)
        else { return [] }
        let numbers = try oldestCopy(sparing: nil)
        // A backup from another collection is that of a lost volume, whose id was used again.
        return numbers.allSatisfy { (try? backup($0))?.name == newest.name } ? numbers : []
    }

    /// Removes the generations that ``replacedCopy()`` names, and returns their numbers.
    func removeReplacedCopy() throws -> [Int] { try removeCopy(try replacedCopy()) }

    private func removeCopy(_ numbers: [Int]) throws -> [Int] {
        guard !numbers.isEmpty else { return [] }
        let kept = try generations().filter { !numbers.contains($0) }.compactMap { try? backup($0) }
        try remove(numbers, keepingFilesOf: kept)
        return numbers
    }

    /// Divides the generations into those that must stay and the others, oldest first.
    ///
    /// Generations after `number` always stay. So does `spared`, or if that had to make room, the
    /// oldest later one. If the newest generation is incomplete, every
    /// generation whose successor lost files stays too, so that those files can be restored.
    /// Returns `nil` if a metadata file that stays is unreadable, since it may name any data file.
    private func divide(keeping count: Int, upTo number: Int, sparing spared: Int?) throws -> (
        kept: [VolumeBackup], expendable: [(number: Int, file: String?)]
    )? {
        let numbers = try generations()
        let backups = numbers.map { try? backup($0) }
        let oldest = max(0, numbers.count { $0 <= number } - count)
        var kept = backups[oldest...].compactMap(\.self)
        guard kept.count == numbers.count - oldest else { return nil }
        var expendable: [(number: Int, file: String?)] = []
        let sparedIndex = spared.flatMap { spared in
            numbers.indices.first {
                numbers[$0] >= spared && (backups[$0]?.first ?? .max) <= spared
            }
        }
        // The deletion of a volume does not make up for what its last backup lacks.
        let isWhole = kept.compactMap(\.content).last?.isWhole ?? true
        for index in 0..<oldest {
            let content = backups[index]?.content
            let isLastWithFiles =
                !isWhole
                && content.flatMap { backups[index + 1]?.content?.hasLost(since: $0) } == true
            if let backup = backups[index], isLastWithFiles || index == sparedIndex {
                kept.append(backup)
            } else {
                expendable.append((numbers[index], content?.file))
            }
        }
        return (kept, expendable)
    }

    /// Removes some generations, and every data file that none of `kept` names.
    private func remove(_ numbers: [Int], keepingFilesOf kept: [VolumeBackup]) throws {
        for number in numbers { try disk.remove(path(of: "\(number).json")) }
        let files = Set(kept.compactMap { $0.content?.file })
        let unused = try disk.listIfPresent(folder).filter {
            $0.hasSuffix(".dat") && !files.contains($0)
        }
        // Sync the removal of the metadata files first, or a crash could bring one back without its
        // data file.
        if !unused.isEmpty { try disk.syncDirectory(folder) }
        for file in unused { try disk.remove(path(of: file)) }
    }

    /// Removes the folder if it records nothing but the volume's deletion.
    func removeIfDeleted() throws {
        // Keep the folder if the record of the deletion lacks `hasOwnSettings`. The generations
        // beside such a record list deleted volumes too, so without the folder they would appear
        // to have missed this volume.
        let isUnneeded = try generations().allSatisfy { number in
            (try? backup(number)).map { $0.content == nil && $0.hasOwnSettings == true } ?? false
        }
        if isUnneeded, !disk.exists(incoming) { try disk.remove(folder) }
    }

    /// Returns whether the data file exists and is long enough to hold `content`.
    func hasAll(of content: VolumeBackup.Content) -> Bool {
        ((try? disk.open(path(of: content.file), .read).length()) ?? 0) >= content.length
    }
}
