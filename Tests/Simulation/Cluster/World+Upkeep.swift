import Shards
import Allocation
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import Needles
@testable import Replication

/// The file that an undelete stores again.
struct Restoration {
    /// The change that wrote it.
    let number: Int
    let content: NeedleContent
}

/// Scrubs, audits and undeletes.
extension World {
    static let scrubPeriod: UInt64 = 30

    /// Some runs scrub only after the faults, so that faults also meet damage that nobody knows of.
    func beginUpkeep() {
        if plant == .audit || (plant == nil && chance(35)) {
            settings.auditInterval = .seconds(pick(plant == nil ? 3...10 : 1...1))
        }
        scrubsAmongFaults = plant == .repair || (plant == nil && chance(50))
        if plant == .undelete || (plant == nil && chance(50)) {
            timeline.after(second) { self.undeleteRepeatedly() }
        }
    }

    // MARK: Scrub

    func scrubRepeatedly(on server: Server, _ scrubber: Scrubber? = nil) {
        guard let scrubsAmongFaults else { return }
        let scrubber = scrubber ?? Scrubber(periodSeconds: World.scrubPeriod)
        var pause = 2 * second
        if !isFaulty || scrubsAmongFaults {
            plantResumption(on: server)
            let before = scrubber.bytesRead
            pause = scrubber.step(changed: server.openVolumes) { server.openVolumes }.ticks
            if scrubber.bytesRead > before { coverage.count("scrubs") }
            for number in server.machine.directories.indices where server.isAlive {
                pause = min(pause, server.shards?.scrub(directory: number).ticks ?? pause)
            }
        }
        server.after(max(pause, server.diskTime)) { self.scrubRepeatedly(on: server, scrubber) }
    }

    private func plantResumption(on server: Server) {
        guard plant == .scrub else { return }
        for volume in server.openVolumes where volume.scrubStatus.age > World.scrubPeriod / 3 {
            let (revision, end) = volume.state.withLock {
                ($0.generation.data.superBlock.revision, $0.end)
            }
            let progress = ScrubPass.Progress(
                revision: revision, position: end, began: volume.wallSeconds)
            volume.scrubState.withLock { $0.progress = progress }
        }
    }

    func plantRepair(_ directive: Directive, at server: Server) {
        guard plant == .repair, case .heal(let peers, _) = directive.action,
            let volume = server.volumes[directive.volume],
            let source = peers.first.flatMap({
                machine(at: $0.address.http).server?.volumes[volume.id]
            })
        else { return }
        for key in volume.damagedKeys {
            guard let needle = try? source.read(key, cookie: Oracle.cookie),
                let content = try? source.content(restoring: needle)
            else { continue }
            server.after(pick(1...3000) * millisecond) {
                try? volume.reconcile([
                    .write(key, cookie: Oracle.cookie, content: content, appendTime: 0)
                ])
                self.touch(volume.id)
            }
        }
    }

    // MARK: Audit

    /// Only a comparison of witnesses takes a volume straight from an epoch to being diverged, and no fault
    /// makes them differ without a trace.
    func checkAudit(_ change: CatalogChange, by proposer: Leader) {
        guard case .put(let row) = change, row.hasDiverged,
            proposer.catalog[row.id]?.mode == .epochs,
            proposer.catalog[row.id]?.revision == row.revision,
            row.id != divergedVolume
        else { return }
        // The leader sees the removal of a member only while the volume lacks one.
        if oracle.volumes[row.id]?.hasLostMember == true,
            row.members.count >= row.replication.copies
        {
            tell("a removed member explains the divergence of volume \(row.id)")
            return claim(.removedMember)
        }
        fail(
            5, "members are reported as diverged although a change explains it: \(describe(row.id))"
        )
    }

    /// Changes one member of a settled volume behind the protocol's back: that is reported, and both versions stay.
    ///
    /// An audit finds it, or a reconfiguration that meets changes of other keys.
    func divergeOnce() throws(Violation) {
        // A heartbeat that a fault has delayed holds back the later ones of its stream.
        let lastDelivery = machines.compactMap(\.server?.connection?.lastDelivery).max() ?? now
        if lastDelivery > now + second {
            tell("heartbeats are delayed for \((lastDelivery - now) / millisecond) ms more")
            try run(for: lastDelivery - now)
        }
        guard let leader, settings.balanceInterval == nil,
            !leader.scheduler.balance.isRunning,
            let set = oracle.ids.compactMap({ ReplicaSet($0, in: leader.map) })
                .first(where: { $0.isAuditable && $0.row.ttl.isNone }),
            case let servers = set.members.compactMap({ machine(at: $0.server.url).server }),
            let server = pick(from: servers), let volume = server.volumes[set.id],
            server.contents(set.id)?[0] != .damaged
        else { return }
        divergedVolume = set.id
        // It never ends, so that health is not judged before the audit.
        let operation = oracle.begin(set.id, key: 0, isDelete: chance(50), on: server)
        server.apply(operation, to: volume) { _ in }
        try run(for: 10 * millisecond)
        let contents = { servers.map { $0.contents(set.id)?[0] } }
        let before = contents()
        guard before.contains(where: { $0 != before[0] }) else { return }
        if let interval = settings.auditInterval, chance(50) {
            try run(for: 3 * interval.ticks)
            coverage.count("silent differences")
        } else {
            for key in 1..<History.keyCount {
                server.after(pick(0...20_000)) { self.change(key, of: set.id, on: server) }
            }
            try run(for: pick(0...10_000))
            pick(from: servers)?.suspend(set.id)
            try run(for: 5 * second)
            coverage.count("silent differences at a fence")
        }
        if register.catalog[set.id]?.hasDiverged != true || contents() != before {
            fail(5, "members that differ are overwritten or not reported: \(describe(set.id))")
        }
        try run(for: millisecond)
    }

    // MARK: Undelete

    private func undeleteRepeatedly() {
        guard isFaulty else { return }
        timeline.after(pick(1...1500) * millisecond) { self.undeleteRepeatedly() }
        guard let id = pick(from: oracle.ids), oracle.volumes[id]?.ttl == 0,
            oracle.volumes[id]?.isPublished == true, aim?.idle.contains(id) != true,
            let server = pick(from: servers(with: id)), let volume = server.volumes[id],
            server.host.reads.standing(of: volume) == .local,
            let file = pick(from: (try? volume.deletedFiles(from: 0, limit: 100).files) ?? []),
            let (needle, isDeleted) = try? volume.lastVersion(file.id.key, cookie: file.id.cookie),
            isDeleted, case let key = Int(file.id.key) - 1, (0..<History.keyCount).contains(key),
            case .file(let number) = checked(Content(needle), key: key, of: id),
            let content = try? volume.content(restoring: needle)
        else { return }
        // A client may store the file anew while its record is read, or its chunks are restored.
        if chance(30) {
            server.after(pick(0...3000)) { self.change(key, of: id, on: server, isDelete: false) }
        }
        server.after(pick(0...20) * millisecond) {
            self.undelete(key, of: id, on: server, Restoration(number: number, content: content))
        }
    }

    private func undelete(_ key: Int, of id: VolumeID, on server: Server, _ file: Restoration) {
        guard let history = oracle.volumes[id] else { return }
        let began = now
        let first = oracle.operations.count
        let isLive =
            history.isPromised(key) && !isOnItsOwn(server, id)
            && !history.keys[key].current.contains { $0.isDelete || $0.fileNumber == file.number }
        change(key, of: id, on: server, isDelete: false, restoring: file) { [self] isDone in
            guard isDone else { return }
            coverage.count("undeletes")
            guard isLive, let history = oracle.volumes[id], history.isProtected(key, since: began),
                !oracle.operations[first...].contains(where: {
                    $0.isDelete && $0.volume == id && $0.key == key
                })
            else { return }
            fail(1, "an undelete replaced the live file under key \(key) of volume \(id)")
        }
    }
}

extension Server {
    /// Ends a replica's epoch, as a change that has failed does.
    func suspend(_ id: VolumeID) {
        guard let replica = volumes[id].flatMap(host.replica) else { return }
        _ = replica.suspend(replica.state.withLock { $0.stampEpoch })
        statusChanged()
    }
}
