import Allocation
import Model
import ReplicaControl

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// What one volume survives and has room for, from the disks and not from the leader's beliefs.
///
/// Sizes are rounded up generously, so a placement that fits here fits beyond doubt.
struct DiskSurvey {
    typealias Group = (Machine) -> String

    let machines: [Machine]
    /// The machines that have a replica.
    let holders: [Machine]
    let base: Encoding?
    private let id: VolumeID
    private let shards: [ShardCensus.File]
    private let fullSize: UInt64
    private let replicaSize: UInt64

    /// Surveys the running machines, other than `absent`.
    init(_ id: VolumeID, in world: World, without absent: Machine? = nil) {
        let machines = world.machines.filter { $0.server != nil && $0 !== absent }
        let all = world.servers(with: id).map(\.machine)
        let base = all.first?.base(of: id)
        self.id = id
        self.machines = machines
        self.base = base
        holders = all.filter { $0 !== absent }
        shards = world.shards[id].files.filter { file in
            file.intact == base && machines.contains { $0 === file.machine }
        }
        fullSize = UInt64(History.keyCount * (world.oracle.padding + 1000))
        replicaSize =
            UInt64(all.compactMap { $0.disk.content($0.paths(id).data)?.count }.max() ?? 0) + 8192
    }

    static func group(_ domain: FailureDomain) -> Group {
        {
            domain == .server
                ? $0.address.host : domain == .rack ? $0.location.rack : $0.location.dataCenter
        }
    }

    // MARK: Losses

    /// Returns how many groups can be lost, by trying every combination; -1 if data is lost already.
    func survivedLosses(of group: Group, onlyShards: Bool = false) -> Int {
        let names = Set(machines.map(group)).sorted()
        let bit = { (name: String) in 1 << (names.firstIndex(of: name) ?? 0) }
        let replicas = holders.map(group).reduce(0) { $0 | bit($1) }
        let pieces = shards.map { (group: bit(group($0.machine)), number: 1 << $0.id.number) }
        var fewest = names.count
        for lost in 0..<1 << names.count where lost.nonzeroBitCount < fewest {
            let left = pieces.reduce(0) { $1.group & lost == 0 ? $0 | $1.number : $0 }
            if left.nonzeroBitCount < (base?.dataShards ?? 0)
                || (!onlyShards && replicas & ~lost == 0)
            {
                fewest = lost.nonzeroBitCount
            }
        }
        return fewest - 1
    }

    /// Returns whether two replicas are left after the loss of any one group.
    func keepsTwoReplicas(without group: Group) -> Bool {
        holders.allSatisfy { lost in holders.count { group($0) != group(lost) } >= 2 }
    }

    /// The machines that have a replica or a shard.
    var involved: [Machine] {
        machines.filter { machine in machine.has(id) || shards.contains { $0.machine === machine } }
    }

    var hasAllShards: Bool { Set(shards.map(\.id.number)).count == (base?.shardCount ?? 0) }

    // MARK: Room

    /// The machines with a disk that has room for everything.
    var roomy: [Machine] { machines.filter { $0.usable.contains { $0 > 1 << 20 } } }

    /// Returns whether new shards fit with at most m in a group, after `used` has lost some bytes.
    func shardsFit(_ ratio: ShardRatio, _ group: Group, used: (machine: Machine, slot: Int)? = nil)
        -> Bool
    {
        let size = fullSize / UInt64(ratio.data) + 6000
        var counts: [String: Int] = [:]
        for machine in machines {
            for (slot, bytes) in machine.usable.enumerated() {
                let isUsed = used?.machine === machine && used?.slot == slot
                counts[group(machine), default: 0] += Int(
                    (bytes - (isUsed ? fullSize + replicaSize : 0)) / size)
            }
        }
        return counts.values.reduce(0) { $0 + min($1, ratio.parity) } >= ratio.total
    }

    /// Returns the directories of a machine that can take a replica and its rewritten copy.
    private func sites(on machine: Machine) -> [Int] {
        machine.usable.indices.filter { machine.usable[$0] > fullSize + replicaSize }
    }

    func encodeFits(_ ratio: ShardRatio, _ domain: FailureDomain) -> Bool {
        (base == nil ? holders : machines).contains { machine in
            sites(on: machine).contains {
                shardsFit(ratio, DiskSurvey.group(domain), used: (machine, $0))
            }
        }
    }

    func decodeFits(_ setting: ReplicaPlacement) -> Bool {
        setting.fit(machines.filter { !sites(on: $0).isEmpty }.map(\.location)) == setting.copies
    }

    var compactionFits: Bool { holders.allSatisfy { !sites(on: $0).isEmpty } }

    /// Returns whether the machines can take over what the absent one has.
    func drainFits(_ setting: ReplicaPlacement, _ domain: FailureDomain) -> Bool {
        guard let ratio = base?.ratio else {
            return setting.canComplete(
                holders.map(\.location), from: roomy.filter { !$0.has(id) }.map(\.location))
        }
        return roomy.count == machines.count && setting.fit(roomy.map(\.location)) == setting.copies
            && Set(roomy.map(DiskSurvey.group(domain))).count * ratio.parity >= ratio.total
    }
}

extension Machine {
    /// The bytes above `-minFreeSpace` in each directory.
    var usable: [UInt64] { directories.indices.map { room(in: $0).usableBytes } }

    /// Resizes a directory, as other data would, so that `bytes` are usable.
    func leave(_ bytes: UInt64, in slot: Int) {
        sizes[slot] = disk.usedBytes(in: directories[slot].path) + Machine.minFreeSpace + bytes
    }
}
