import Allocation
import Bytes
import Model
import Platform
import ReplicaControl
import Synchronization

@testable import Cluster
@testable import DiskSupport
@testable import Needles
@testable import Replication

/// The files of a replica on their way to another server.
struct VolumeImage: Sendable {
    var data: [UInt8]
    var index: [UInt8] = []
    var info: [UInt8]?
    var origin = CopyOrigin()

    init(_ volume: Volume) throws(NeedleError) {
        let snapshot = volume.snapshot
        data = try snapshot.local.skippingBadSectors.read(at: 0, count: Int(snapshot.local.length))
        var rows = try volume.legacyIndex()
        while let piece = try rows.next() { index += piece }
        info = try volume.infoFile()
        origin.indexedLength = snapshot.length
        origin.gaps = volume.inheritedGaps
        origin.lastWrite = UInt64(clamping: volume.info.modifiedAtSecond)
    }
}

/// What the leader asks of a server.
extension Server {
    /// Returns the task, which a caller that has given up may cancel.
    @discardableResult
    func perform(
        _ sent: Directive, _ permit: Permit?, _ respond: @escaping Completion<DirectiveReply>
    ) -> Task<Void, Never> {
        let directive = world.site?.plant?.rewrite(sent) ?? world.planted(sent, at: self)
        let host = host
        if let permit { permits[directive.volume] = permit }
        return world.timeline.spawn { [self] in
            if let reply = world.plantedReply(to: directive, at: self) {
                return respond(.success(reply))
            }
            let text = World.isTelling ? "\(name): \(directive.text)" : ""
            let id = directive.volume
            if case .reconcile(let plan) = directive.action, status(id)?.epoch == directive.epoch {
                world.merges.note(plan, of: id, at: self)
                if plan.rule != .mirror { world.buckets?.losses.noteMerge(of: id) }
                if plan.savesDisplaced { merging.insert(id) } else { merging.remove(id) }
            }
            do throws(StepError) {
                var reply = try await host.perform(directive)
                if world.plant == .resumption, world.leader?.scheduler.running[id]?.kind == .compare
                {
                    reply.digest = world.register.catalog[id]?.resumption?.digest
                }
                if case .activate = directive.action, let volume = volumes[id] {
                    world.buckets?.losses.noteActivation(of: volume, on: self)
                }
                // A new base has the append times of its source, without the original ones.
                if case .rebase(let rebase) = directive.action, rebase.target != nil,
                    let volume = volumes[id]
                {
                    world.merges.noteOpening(of: volume, on: self)
                }
                reply.status = world.planted(reply.status, of: id, at: self)
                world.tell("\(text): done, \(reply.files) files, \(reply.status.text)")
                respond(.success(reply))
            } catch {
                if case .reconcile(let plan) = directive.action, error.kind == .failed {
                    world.noteFailure(of: plan, id, on: self)
                }
                world.tell("\(text): \(error)")
                respond(.failure(error))
            }
            world.touch(id)
        }
    }

    func handle(
        _ call: ServerOperation, _ permit: Permit?, _ respond: @escaping Completion<CallResult>
    ) {
        if case .copy(let id, let source, let diskType, let isJoining) = call {
            return copy(
                id, from: world.machine(at: source.http), diskType: diskType, isHeld: isJoining,
                respond)
        }
        after(diskTime, orElse: { respond(.failure(StepError(.cancelled, "killed"))) }) { [self] in
            let result = Result { try carryOut(call, permit) }.mapError { StepError($0) }
            world.tell("\(name): \(call): \(result)")
            respond(result)
        }
    }

    private func carryOut(_ call: ServerOperation, _ permit: Permit?) throws -> CallResult {
        func volume(_ id: VolumeID) throws -> Volume {
            guard let volume = volumes[id] else { throw NeedleError.noVolume(id) }
            world.touch(id)
            return volume
        }
        switch call {
        case .create(let info, _, _):
            guard absences[info.id] == nil else { throw NeedleError.exists(info.id) }
            machine.place(info.id, diskType: info.diskType)
            serve(
                try Volume.create(
                    paths: machine.paths(info.id), environment: engine, diskID: 0,
                    diskType: info.diskType,
                    replication: info.replication, ttl: info.ttl, preallocate: 0))
            host.claim(try volume(info.id))
        case .delete(let id, let scope):
            let onlyEmpty = scope == .emptyReplica
            if absences[id] == .opening { throw NeedleError.invalid("volume \(id) is loading") }
            if absences[id] != .failed { _ = try volume(id) }
            if onlyEmpty {
                try volumes[id]?.stopIfEmpty()
            } else {
                world.checkDeletion(of: id, on: self, permit)
            }
            try remove(id, isForced: onlyEmpty || permit?.isForced == true)
        case .configure(let id, let replication): try volume(id).configure(replication)
        case .countUniqueFiles(let comparison):
            return CallResult(files: try countUniqueFiles(comparison.volume.id, comparison.others))
        case .measureGarbage(let id):
            let volume = try volume(id)
            return CallResult(
                garbage: world.plantedInfo(of: volume).reclaimableShare(
                    on: volume.base, hasDamage: volume.damagedFileCount > 0))
        case .compact(let id, let cutoff):
            try volume(id).discardCompaction()
            try volume(id).compact(keepingDeletesAfter: cutoff)
        case .commitCompaction(let id):
            try volume(id).commitCompaction()
            world.coverage.count("compactions")
        case .discardCompaction(let id): try volume(id).discardCompaction()
        case .copy, .shards: break
        }
        return CallResult()
    }

    private func countUniqueFiles(_ id: VolumeID, _ others: [PeerAddress]) throws -> UInt64 {
        let all = ([self] + others.map { world.machine(at: $0.http).server }).map {
            $0?.contents(id)
        }
        guard let own = all[0], !all.contains(nil) else {
            throw StepError(.failed, "a replica of volume \(id) does not answer")
        }
        return UInt64(
            own.indices.count { key in
                (own[key] != .absent || readings[id]?.tombstones.contains(key) == true)
                    && !all.dropFirst().contains { $0?[key] == own[key] }
            })
    }

    // MARK: Copies

    func copy(
        _ id: VolumeID, from source: Machine, diskType: String? = nil, isHeld: Bool,
        _ respond: @escaping Completion<CallResult>
    ) {
        guard volumes[id] == nil, absences[id] == nil || absences[id] == .expired,
            world.plant != .convergence
        else { return respond(.failure(StepError(NeedleError.exists(id)))) }
        absences[id] = .opening
        machine.place(id, diskType: diskType)
        statusChanged()
        world.request(
            from: machine.number, to: source, mayRepeat: false,
            { (server, reply: @escaping Completion<VolumeImage>) in
                let image = Result {
                    guard let volume = server.volumes[id] else { throw NeedleError.noVolume(id) }
                    return try VolumeImage(volume)
                }
                reply(image.mapError { StepError(.failed, "\($0)") })
            }
        ) { [self] image in
            let delay = world.pick(1...(world.chance(30) ? 2500 : 50)) * millisecond
            after(delay, orElse: { respond(.failure(StepError(.cancelled, "killed"))) }) { [self] in
                do {
                    serve(try install(try image.get(), as: id, isHeld: isHeld))
                    world.tell("\(name) has copied volume \(id) from \(source.address.host)")
                    respond(.success(CallResult()))
                } catch {
                    try? machine.paths(id).removeFiles(machine.disk)
                    absences[id] = nil
                    statusChanged()
                    respond(.failure(StepError(error)))
                }
            }
        }
    }

    /// The steps of ``IncomingVolume``, which itself needs a store with threads and the real clock.
    private func install(_ image: VolumeImage, as id: VolumeID, isHeld: Bool) throws -> Volume {
        guard machine.sizes.isEmpty || machine.place(id, bytes: UInt64(image.data.count)) else {
            throw NeedleError.diskFull("no room for another volume")
        }
        let paths = machine.paths(id)
        let disk = machine.disk
        try paths.removeFiles(disk)
        let file = try disk.open(paths.incoming, .createOrTruncate)
        let rows = try disk.openNameless(in: paths.directory)
        try unsafe file.write(image.data.span.bytes, at: 0)
        try unsafe rows.write(image.index.span.bytes, at: 0)
        func damageInTransit() {
            guard world.damagesCopies else { return }
            (file as? SimulatedFile)?.inode.rot(at: 8 + RecordHeader.length + 4)
        }
        if world.plant != .receiptScan { damageInTransit() }
        // A real copy is scanned while it arrives, if that is for the leader.
        let scanned = isHeld ? image.origin.indexedLength : nil
        let prefix = scanned.flatMap { IntactPrefix(of: file, end: $0, paths: paths) }
        if world.plant == .receiptScan { damageInTransit() }
        var check = try CopyCheck(
            file, rows: rows, paths: paths, origin: image.origin, now: wallClock,
            bases: engine.bases, after: prefix, on: disk)
        try check?.complete()
        try file.sync()
        try disk.replaceFile(
            paths.info, in: paths.directory, with: image.info ?? VolumeInfoFile.initial)
        if isHeld { try VolumeHold.createHoldFile(paths, on: disk) }
        // What a crash leaves from here on has no index, like a disk that has lost it.
        world.noteCopy(of: id, on: machine, isHeld: isHeld)
        try disk.rename(paths.incoming, to: paths.data)
        try paths.syncDirectories(disk)
        try check?.installIndex()
        let volume = try Volume.open(
            paths: paths, environment: engine, diskID: 0,
            diskType: machine.directory(of: id).diskType
        ).0
        try check?.report(in: volume)
        return volume
    }
}

extension Directive {
    var text: String {
        let what =
            switch action {
            case .reconcile(let plan):
                "\(plan.rule) \(plan.sources.map { $0.address.host + ($0.fence == nil ? "" : "!") })"
            case .heal(let peers, let readsAll): "heal \(peers.map(\.address.host)) \(readsAll)"
            case .compare(let peers, _): "compare \(peers.map(\.address.host))"
            case .activate(let activation): "activate \(activation.mode) \(activation.peers)"
            case .standBy(let notice):
                "stand by \(notice.isMember) \(notice.witnesses) \(notice.reason)"
            case .rebase(let rebase):
                "rebase to \(rebase.target?.id.short ?? "none")" + (rebase.acceptsLoss ? "!" : "")
            default: "\(action)"
            }
        return "volume \(volume) epoch \(epoch) \(what)"
    }
}

extension ReplicaStatus {
    var text: String {
        "\(phase) in \(epoch)\(base.map { " on \($0.id.short)" } ?? "")"
            + (isWitness ? " witness" : "") + (isIncomplete ? " incomplete" : "")
            + (hasUnreplicatedChanges ? " unreplicated" : "")
            + (storedEpoch == 0 ? "" : " stored …\(storedEpoch % 1000)")
            + (movedFrom == 0 ? "" : " moved")
            + (hasFingerprints ? "" : " unprepared")
            + (damagedFiles > 0 ? " damaged" : "") + (standby == 0 ? "" : " standby")
    }
}
