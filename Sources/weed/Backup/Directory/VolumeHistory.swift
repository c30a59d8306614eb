internal import ClusterClient
internal import Model
internal import Needles
internal import Platform

/// The generations of one volume: a record for each, and the data files that they share.
struct VolumeHistory: Sendable {
    let volume: VolumeID
    let folder: String
    /// The backup directory.
    let root: String

    /// Where an unfinished transfer waits.
    var incoming: String { folder + "/incoming" }

    func path(of file: String) -> String { "\(folder)/\(file)" }

    /// The numbers of its generations, ascending.
    func generations() throws -> [Int] { try RecordFile.numbers(in: folder) }

    func backup(_ generation: Int) throws -> VolumeBackup {
        try RecordFile.read(VolumeBackup.self, at: path(of: "\(generation).json"))
    }

    /// The newest generation; `nil` if there is none, or its record is damaged.
    func newest() throws -> VolumeBackup? { try generations().last.flatMap { try? backup($0) } }

    /// The newest generation in which the volume existed.
    func newestWithContent() throws -> VolumeBackup? {
        try generations().reversed().lazy.compactMap { try? backup($0) }.first { $0.content != nil }
    }

    /// The newest generation up to `number`; `nil` if the volume's first one is later.
    ///
    /// Throws if it was pruned.
    func backup(asOf number: Int) throws -> VolumeBackup? {
        let all = try generations()
        let found = all.last { $0 <= number }
        if found != number, let later = all.first(where: { $0 > number }) {
            let next = try backup(later)
            if found == nil, next.first > number { return nil }
            guard found != nil, next.previous == found else {
                throw CommandFailure(
                    "its generation \(number) was pruned; it has \(all.listed(50))")
            }
        }
        return try found.map(backup)
    }

    /// Makes `content` a generation of the volume; `nil` records that the volume was deleted.
    func commit(_ content: VolumeBackup.Content?, of info: VolumeInfo, generation: Int) throws {
        let earlier = try generations().filter { $0 < generation }
        let first = try newest()?.first ?? earlier.first ?? generation
        let backup = VolumeBackup(
            volume: volume, collection: info.collection, replication: "\(info.replication)",
            ttl: "\(info.ttl)", diskType: info.diskType, generation: generation, first: first,
            previous: earlier.last, content: content)
        try RecordFile.write(backup, to: "\(generation).json", in: folder)
        try discardIncoming()
        guard let content else { return try DetachedCopy.unlink(backup.name, from: root) }
        try DetachedCopy.link(
            path(of: content.file), into: root, as: backup.name, replication: info.replication)
    }

    func discardIncoming() throws {
        guard PosixDisk().exists(incoming) else { return }
        // it may have folders with indexes
        for name in try PosixDisk().list(incoming) { try PosixDisk().remove("\(incoming)/\(name)") }
        try PosixDisk().remove(incoming)
    }

    /// Keeps the newest `count` generations up to `number` and all later ones, and removes the rest.
    ///
    /// While the newest one lacks files, the last generation before each loss stays too.
    func prune(keeping count: Int, upTo number: Int) throws {
        let numbers = try generations()
        let backups = numbers.map { try? backup($0) }
        let oldest = max(0, numbers.count { $0 <= number } - count)
        var kept = Array(backups[oldest...])
        // nobody knows what a damaged record refers to
        guard kept.allSatisfy({ $0 != nil }) else { return }
        let isWhole = kept.last??.content?.isWhole ?? true
        for place in 0..<oldest {
            if !isWhole, let content = backups[place]?.content,
                backups[place + 1]?.content?.hasLost(since: content) == true
            {
                kept.append(backups[place])
            } else {
                try PosixDisk().remove(path(of: "\(numbers[place]).json"))
            }
        }
        let files = Set(kept.compactMap { $0?.content?.file })
        let unused = try PosixDisk().list(folder).filter {
            $0.hasSuffix(".dat") && !files.contains($0)
        }
        // the records first: none may come back after a crash and name a file that is gone
        if !unused.isEmpty { try PosixDisk().syncDirectory(folder) }
        for file in unused { try PosixDisk().remove(path(of: file)) }
        if files.isEmpty, !PosixDisk().exists(incoming) { try PosixDisk().remove(folder) }
    }

    /// Whether the data file still has all of a generation.
    func hasAll(of content: VolumeBackup.Content) -> Bool {
        (try? PosixDisk().open(path(of: content.file), .read).length()) ?? 0 >= content.length
    }
}
