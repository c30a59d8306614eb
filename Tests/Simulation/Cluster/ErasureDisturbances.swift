import Allocation
import Erasure
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// The commands and faults that only a world with erasure coding has.
struct ErasureDisturbances {
    let world: World

    /// A small ratio, which mostly fits the cluster.
    var anyRatio: ShardRatio {
        let all = ["1+1", "2+1", "2+1", "2+2", "2+2", "3+2", "4+2"].compactMap(ShardRatio.init)
        let fitting = all.filter { $0.total <= $0.parity * world.machines.count }
        return world.pick(from: world.chance(90) ? fitting : all) ?? .standard
    }

    /// Keeps most volumes encoded, so that the other disturbances meet thin replicas.
    func encodeRepeatedly() {
        guard world.isFaulty else { return }
        if let id = world.pick(from: world.oracle.ids), world.steps(of: id).isEmpty,
            world.shards.basesInUse(of: id).isEmpty
        {
            world.submit(.encode(anyRatio, force: false), id)
        }
        world.timeline.after(world.pick(200...2500) * millisecond) { encodeRepeatedly() }
    }

    @discardableResult
    func addTakeover() -> Takeover? {
        guard world.oracle.ids.count < 12, let takeover = Takeover(in: world) else { return nil }
        world.takeovers[takeover.id] = takeover
        return takeover
    }

    /// The shards of a volume in either format.
    func files(of id: VolumeID) -> [ShardCensus.File] {
        world.shards[id].files + (world.takeovers[id]?.files ?? [])
    }

    /// Returns whether it was possible.
    func inject(_ disturbance: Disturbance, _ id: VolumeID, on machine: Machine) -> Bool {
        switch disturbance {
        case .encode:
            return world.submit(.encode(world.chance(80) ? anyRatio : nil, force: false), id)
        case .decode, .forceDecode:
            return world.submit(.decode(force: disturbance == .forceDecode), id)
        case .reencode: return world.command(.vacuum, id, machine)
        case .verifyShards: return world.submit(.verifyShards, id)
        case .discardShards: return world.submit(.discardShards, id)
        case .tableDamage:
            return ([machine] + world.machines).contains { damageTable(of: id, on: $0) }
        default: break
        }
        let files = files(of: id).filter { $0.machine.server?.isAlive != false }
        guard
            let file = world.pick(from: files.filter { $0.machine === machine })
                ?? world.pick(from: files)
        else { return false }
        if file.id.encoding == 0 {
            guard let takeover = world.takeovers[id], takeover.faults < 2 else { return false }
            takeover.faults += 1
        }
        if disturbance == .shardClone {
            let others = world.machines.filter {
                $0 !== file.machine && $0.server?.isAlive == true
            }
            return world.pick(from: others).map { clone(file, to: $0) } != nil
        }
        // Losing a base ends many guarantees, so most runs keep enough shards.
        let isSpare = file.intact.map { world.shards[id].intact($0).count > $0.dataShards }
        guard isSpare != false || world.chance(disturbance == .shardLoss ? 10 : 40) else {
            return false
        }
        if disturbance == .shardLoss {
            lose(file)
        } else {
            let first = world.chance(20) || file.id.encoding == 0 ? 0 : ShardHeader.length
            damage(file, at: world.pick(first...file.inode.length - 1))
        }
        return true
    }

    func damage(_ file: ShardCensus.File, at place: Int) {
        world.tell("byte \(place) of \(file.id) on \(file.machine.address.host) is damaged")
        file.inode.rot(at: place)
        world.shards.noteFault(changed: file.inode)
    }

    /// Deletes a shard under its running server.
    func lose(_ file: ShardCensus.File) {
        world.tell("\(file.id) on \(file.machine.address.host) is lost")
        file.machine.server?.hasUnnoticedLoss = true
        // The server's open handle would keep bytes that the census cannot see.
        file.inode.truncate(to: 0)
        file.machine.editNames { $0[file.path] = nil }
    }

    /// Copies a shard by hand to a server, which is restarted for that.
    func clone(_ file: ShardCensus.File, to machine: Machine) {
        world.tell("\(file.id) is copied to \(machine.address.host)")
        machine.stop()
        machine.editNames { $0[file.path] = Inode(durable: file.inode.content) }
        machine.start(after: millisecond)
    }

    private func damageTable(of id: VolumeID, on machine: Machine) -> Bool {
        guard let thin = machine.server?.volumes[id]?.state.withLock({ $0.generation.data.thin }),
            let file = thin.local as? SimulatedFile, case let pages = thin.table.header.pages,
            !pages.isEmpty
        else { return false }
        file.inode.rot(at: world.pick(Int(pages.lowerBound)...Int(pages.upperBound) - 1))
        return true
    }

    /// Converts a volume of SeaweedFS's, or adds one if none is left.
    func provokeConversion() {
        let ids = world.takeovers.keys.sorted()
        if let id = ids.last(where: { world.takeovers[$0]?.isUnconverted == true }) {
            if world.steps(of: id).isEmpty { convert(id) }
        } else if world.chance(30) {
            addTakeover()
        }
    }

    /// Does what status says, and then what a refusal says; returns whether a job was accepted.
    @discardableResult
    func convert(_ id: VolumeID) -> Bool {
        // After crashes alone every holder returns, so the operator waits instead of forcing.
        world.submit(.decode(force: false), id)
            || (!world.hasOnlyCrashes && world.submit(.decode(force: true), id))
    }

    /// Does the next thing that leads to a step of erasure coding.
    func provoke(_ step: StepKind, _ set: ReplicaSet, _ machine: Machine) -> Bool {
        let id = set.id
        guard set.isWhole, set.bases.allSatisfy(\.isComplete), !set.row.hasDiverged else {
            world.assist(id)
            return world.submit(.repair, id)
        }
        switch step {
        case .rebuildShards where set.isEncoded: return inject(.shardLoss, id, on: machine)
        case .verifyShards where set.isEncoded && world.chance(50):
            return inject(.verifyShards, id, on: machine)
        case .plan where set.isEncoded:
            // Planning takes time only while it measures garbage.
            return world.submit(.vacuum(threshold: 0.9, isAutomatic: false), id)
        case .extract where set.isEncoded:
            for server in world.servers(with: id) { try? server.remove(id, isForced: true) }
            return true
        default:
            return inject(set.isEncoded && world.chance(30) ? .decode : .encode, id, on: machine)
        }
    }
}
