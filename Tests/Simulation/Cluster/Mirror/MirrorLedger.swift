import Allocation
import Bytes
import Mirror
import Model
import ReplicaControl
import Replication

@testable import Needles

/// One upload or delete by a client; an upload's content is its number.
final class FileVersion: @unchecked Sendable {
    // Only the world's thread uses it.

    let number: Int
    let file: FileID
    let isDelete: Bool
    let site: String
    let began: Ticks
    var hasEnded = false
    var acknowledgedAt: Ticks?
    /// The latest append time that a replica has given it.
    var writtenAt: UInt64 = 0
    /// Whether the primary has lost it, so that the standby has it only if it was copied in time.
    var isLost = false
    /// Whether `resolve` has saved it, or has said that it discards it.
    var isReleased = false
    /// Whether a copy of it may still arrive, which its sender has given up.
    var isStray = false
    /// Whether a copy of it has arrived, other than a stray one after the primary lost it.
    var wasCopiedInTime = false
    /// Whether it is a delete that has found its file.
    var hasRemovedFile = false
    /// The servers that have stored it for its client.
    var writers: Set<String> = []
    /// Whether the primary has deleted a partial write of it, and its coordinator has then repeated it.
    var wasUndone = false
    /// What the mirror has read on members that it had yet to reach, after copying it from another.
    var missedAs: [FileVersion?] = []

    init(_ number: Int, _ file: FileID, isDelete: Bool, on site: SimulatedSite) {
        self.number = number
        self.file = file
        self.isDelete = isDelete
        self.site = site.name
        began = site.world.now
    }
}

/// What clients were told, and the invariants of `docs/internals/mirror.md` that follow from it.
final class MirrorLedger: ResolutionOutput, @unchecked Sendable {
    // Only the world's thread uses it.

    private unowned let mirror: MirrorWorld
    private(set) var versions: [FileVersion] = []
    private(set) var files: [FileID] = []
    private(set) var histories: [FileID: [FileVersion]] = [:]
    var deletedVolumes: Set<VolumeID> = []
    /// Whether the sites have had two histories, so that a file has no last change.
    var hasSplit = false
    /// The primary on which the command that runs now must neither delete nor revive a file.
    var guardedSite: SimulatedSite?
    var assignedKeys: Set<NeedleKey> = []
    private var unsynced: [FileVersion] = []

    init(_ mirror: MirrorWorld) { self.mirror = mirror }

    func begin(_ file: FileID, isDelete: Bool, on site: SimulatedSite) -> FileVersion {
        let version = FileVersion(versions.count, file, isDelete: isDelete, on: site)
        versions.append(version)
        if histories[file] == nil { files.append(file) }
        histories[file, default: []].append(version)
        return version
    }

    private func version(in bytes: some Collection<UInt8>) -> FileVersion? {
        Int(String(decoding: bytes.dropFirst().prefix { $0 != UInt8(ascii: ">") }, as: UTF8.self))
            .map { versions[$0] }
    }

    private func version(in piece: PeerReadReply.Piece) -> FileVersion? {
        version(in: piece.bytes.dropFirst(RecordHeader.length + 4))
    }

    func version(of key: NeedleKey, in volume: Volume) -> FileVersion? {
        guard let (generation, entry) = try? volume.locate(key), !entry.isDeleted,
            case .bytes(let bytes)? = try? generation.data.read(key, entry).body
        else { return nil }
        return version(in: bytes.readableBytesView)
    }

    /// Returns what each current replica of a site has of a file.
    func contents(of file: FileID, on site: SimulatedSite) -> [FileVersion?] {
        guard let row = site.world.register.catalog[file.volume], row.stage != .deleted else {
            return [nil]
        }
        return site.currentServers(of: file.volume).compactMap { $0.volumes[file.volume] }.map {
            version(of: file.key, in: $0).flatMap { $0.file == file ? $0 : nil }
        }
    }

    /// Returns whether a state reflects the last change that was acknowledged before `time`.
    private func allows(_ found: FileVersion?, in history: [FileVersion], asOf time: Ticks = .max)
        -> Bool
    {
        guard let last = history.last(where: { !$0.isLost && ($0.acknowledgedAt ?? .max) < time })
        else { return true }
        // A change that has failed may take effect at any time.
        return history.contains {
            ($0.number >= last.number || $0.acknowledgedAt == nil)
                && (found == nil ? $0.isDelete : $0 === found)
        }
    }

    /// Invariants 1 and 3: the site has every change that was acknowledged before `time`.
    func check(_ site: SimulatedSite, asOf time: Ticks, invariant: Int) {
        for file in files where !deletedVolumes.contains(file.volume) {
            let history = histories[file] ?? []
            for found in contents(of: file, on: site) where !allows(found, in: history, asOf: time)
            {
                // No condition can tell a file that has yet to come from one that has come and gone.
                if found?.isStray == true, invariant == 1, allows(nil, in: history, asOf: time) {
                    mirror.count("late copies of deleted files")
                    continue
                }
                mirror.fail(
                    invariant,
                    "site \(site.name) has version \(found?.number ?? -1) as of \(time): \(describe(file))"
                )
            }
        }
    }

    /// Invariant 14: a fenced site serves no file that the other one has changed, except in a switchover.
    func checkReads(onFenced site: SimulatedSite) {
        let isPlanned = site.world.register.catalog.site.isPlanned
        let time = site.world.now - (isPlanned ? SimulatedSite.switchoverGrace : 0)
        for file in files where !deletedVolumes.contains(file.volume) {
            // After a split, only a change since the fence is certain to be the file's last one.
            let last = histories[file]?.last { ($0.acknowledgedAt ?? .max) < time }
            if isPlanned, hasSplit, (last?.began ?? 0) <= site.unfencedAt { continue }
            for server in site.currentServers(of: file.volume)
            where server.host.site.obeyed == site.state {
                mirror.count(server.host.servesReads ? "reads in a switchover" : "fenced reads")
                guard server.host.servesReads, let volume = server.volumes[file.volume] else {
                    continue
                }
                let found = version(of: file.key, in: volume).flatMap { $0.file == file ? $0 : nil }
                guard !allows(found, in: histories[file] ?? [], asOf: time) else { continue }
                mirror.fail(
                    14, "the fenced site serves version \(found?.number ?? -1): \(describe(file))")
            }
        }
    }

    /// Notes the uploads under way that the standby has already, but this replica has not.
    func noteStates(of keys: [NeedleKey], in volume: Volume, on server: Server, of site: String) {
        for file in files where file.volume == volume.id && keys.contains(file.key) {
            for upload in histories[file] ?? []
            where upload.site == site && !upload.hasEnded && upload.wasCopiedInTime
                && !upload.writers.contains(server.name)
            {
                upload.missedAs.append(version(of: file.key, in: volume))
            }
        }
    }

    func noteAbandoned(_ request: CopyRequest) {
        for file in request.files where file.expected == 0 {
            version(in: file.piece)?.isStray = true
        }
    }

    func checkCopy(of key: NeedleKey, in volume: Volume, over old: FileVersion?) {
        let new = version(of: key, in: volume)
        mirror.count(new == nil ? "copied deletes" : "copied files")
        if let new, !new.isLost || !new.isStray { new.wasCopiedInTime = true }
        if let site = guardedSite,
            site.world.servers(with: volume.id).contains(where: { $0.volumes[volume.id] === volume }
            )
        {
            checkAdvisedCopy(over: old, by: new, on: site)
        }
        if let old, old !== new { checkDestruction(of: old, by: new) }
        guard let new, !volume.info.ttl.isNone, let state = try? volume.keyState(key),
            state.appendTime > new.writtenAt + 1_000_000_000
        else { return }
        mirror.fail(1, "the copy of version \(new.number) outlives its original")
    }

    /// Invariant 7: the advised way back deletes no file on the primary, and undoes none of its deletes.
    private func checkAdvisedCopy(
        over old: FileVersion?, by new: FileVersion?, on site: SimulatedSite
    ) {
        if let old, new == nil { mirror.fail(7, "the advice deletes \(describe(old.file))") }
        guard old == nil, let new,
            let last = histories[new.file]?.last(where: { $0.site == site.name }),
            last.hasRemovedFile,
            last.acknowledgedAt != nil
        else { return }
        mirror.fail(7, "the advice revives \(describe(new.file))")
    }

    func checkDeletion(of id: VolumeID, on site: SimulatedSite) {
        mirror.count("deleted volumes")
        for file in files where file.volume == id {
            for case let old? in contents(of: file, on: site) { checkDestruction(of: old, by: nil) }
        }
    }

    /// Invariant 2: the mirror destroys a file only after a client's later change.
    private func checkDestruction(of old: FileVersion, by new: FileVersion?) {
        guard old.acknowledgedAt != nil, !old.isReleased, !deletedVolumes.contains(old.file.volume)
        else { return }
        // The standby may repeat both steps of the primary, and invariant 1 limits the time between them.
        if old.wasUndone, new == nil { return mirror.count("copies of undone writes") }
        // The client's reply can overtake the copy of what a slower member had before the upload.
        if old.missedAs.contains(where: { $0 === new }) {
            return mirror.count("copies from before an upload")
        }
        // The sites may have been equal without the file when its abandoned copy arrived.
        if old.isLost, old.isStray, !old.wasCopiedInTime {
            return mirror.count("late copies of lost files")
        }
        let later = (histories[old.file] ?? []).filter {
            $0.number > old.number || $0.acknowledgedAt == nil
        }
        guard !later.contains(where: { new?.file == old.file ? $0 === new : $0.isDelete }) else {
            return
        }
        mirror.fail(
            2, "version \(old.number) is replaced by \(new?.number ?? -1): \(describe(old.file))")
    }

    /// Invariant 5: after `resolve -keep`, neither site's last upload is lost, and no delete is undone.
    func checkResolution(on winner: SimulatedSite, syncedAt: Ticks, forcedAt: Ticks) {
        for file in files where !deletedVolumes.contains(file.volume) {
            let history = histories[file] ?? []
            let isNew = { (version: FileVersion) in
                version.site == winner.name && version.began >= forcedAt
            }
            let new = history.filter(isNew)
            let old = history.filter { !isNew($0) }
            let isShipped = old.allSatisfy { ($0.acknowledgedAt ?? .max) < syncedAt - 6 * second }
            let last = old.last { $0.acknowledgedAt != nil }
            for found in contents(of: file, on: winner) {
                // A vacuum may have dropped the tombstone that would have decided a conflict.
                let keepsNew = allows(found, in: new) || (!isShipped && allows(nil, in: new))
                let keepsOld =
                    allows(found, in: old) || old.contains { $0.isReleased && allows($0, in: old) }
                    || (!isShipped && allows(nil, in: old))
                    || (!new.isEmpty && (last?.began ?? 0) < forcedAt)
                if !keepsNew || !keepsOld {
                    mirror.fail(
                        5, "the primary has version \(found?.number ?? -1): \(describe(file))")
                }
            }
        }
    }

    func describe(_ file: FileID) -> String {
        "volume \(file.volume) key \(file.key): "
            + (histories[file] ?? []).map {
                "\($0.isDelete ? "delete" : "put") \($0.number) on \($0.site) "
                    + "\($0.began)-\($0.acknowledgedAt ?? 0)\($0.isLost ? " lost" : "")"
            }.joined(separator: ", ")
    }

    // MARK: ResolutionOutput

    func save(
        _ piece: PeerReadReply.Piece, at offset: UInt64, of volume: VolumeID, isFromPrimary: Bool
    ) {
        if let version = version(in: piece) { unsynced.append(version) }
    }

    func save(
        _ bytes: ByteBuffer, at offset: UInt64, of object: ResolvedObject, isFromPrimary: Bool
    ) {
        mirror.gateways?.checker.save(bytes, at: offset, of: object)
    }

    func note(_ resolution: Resolution, of object: ResolvedObject) {
        mirror.count("objects resolved as \(resolution)")
    }

    func sync() { for version in exchange(&unsynced, with: []) { version.isReleased = true } }

    func note(_ resolution: Resolution, of file: FileID) {
        mirror.count("resolved as \(resolution)")
        if resolution == .discarded {
            for version in histories[file] ?? [] { version.isReleased = true }
        }
    }
}
