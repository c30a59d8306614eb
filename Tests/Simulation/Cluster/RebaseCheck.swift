import Model
import Platform
import Locks

@testable import DiskSupport
@testable import Needles

/// Invariant 10: a rebase changes no key, also after the index is lost.
struct RebaseCheck {
    private let server: Server
    private let volume: Volume
    private let generation: UInt64
    private let before: [Content]
    /// The keys that a forced decode gives up.
    private let forfeited: [Int]

    /// Reads a replica before some disk work; returns `nil` unless a rebase awaits its commit.
    init?(_ id: VolumeID, on server: Server) {
        guard let volume = server.volumes[id],
            let progress = volume.compactor.prepared.withLock({ $0 }),
            let request = progress.rebase, let before = server.contents(id)
        else { return nil }
        self.server = server
        self.volume = volume
        self.before = before
        generation = progress.target.number
        forfeited = before.indices.filter {
            request.acceptsLoss && (try? progress.copier.stillDamaged())?[NeedleKey($0 + 1)] != nil
        }
        // The server may die just after the switch.
        for key in forfeited {
            server.world.oracle.volumes[id]?.keys[key].damagedAt = server.world.now
            if let base = volume.base {
                server.world.oracle.volumes[id]?.keys[key].forfeitedBases.append(base.id)
            }
            server.world.losses.ledger.release(key, of: id)
        }
    }

    /// Compares the replica with what it had, if the work has committed the rebase.
    func finish() {
        let world = server.world
        let id = volume.id
        guard let history = world.oracle.volumes[id], let after = server.contents(id),
            let reading = server.readings[id], reading.generation == generation
        else { return }
        world.coverage.count("checked rebases")
        for key in after.indices
        where world.oracle.visible(after[key], in: history)
            != world.oracle.visible(before[key], in: history)
        {
            // The base or the copy may have been made before the damage.
            if before[key] == .damaged, after[key] != .absent || history.ttl > 0 { continue }
            let isLost = reading.places[key].map { world.shards.lost[$0.encoding.id] != nil }
            guard after[key] == .damaged, forfeited.contains(key) || isLost == true else {
                return world.fail(
                    10,
                    "a rebase on \(server.name) turns \(before[key]) under key \(key) of volume "
                        + "\(id) into \(after[key])")
            }
            world.losses.noteFault(of: id, on: server.machine)
        }
        // An index costs more processor time than the rest of a rebase.
        guard !world.isFaulty || world.chance(30) else { return }
        let rebuilt = contentsWithoutIndex
        guard rebuilt != after else { return }
        world.fail(10, "without its index, \(server.name) has \(rebuilt ?? []) instead of \(after)")
    }

    private var contentsWithoutIndex: [Content]? {
        let world = server.world
        let disk = SimulatedDisk()
        let paths = VolumePaths(
            directory: "/copy", indexDirectory: world.makeDirectory(), name: volume.paths.name)
        defer { World.removeTree(paths.indexDirectory) }
        let data = Inode(durable: server.machine.disk.content(volume.paths.data) ?? [])
        disk.state.withLock { $0.names[paths.data] = data }
        guard
            let copy = try? Volume.open(
                paths: paths, environment: server.engine(on: disk), diskID: 0, diskType: ""
            ).0
        else { return nil }
        defer { copy.release() }
        return Reading(copy, in: world).contents
    }
}
