import Allocation
import Model
import Platform
import ReplicaControl
import Locks

@testable import Cluster
@testable import DiskSupport
@testable import Needles

/// A fault, or a command of an operator or a tool.
enum Disturbance: CaseIterable, Sendable {
    case loss, delay, repetition, partition, oneWayPartition, freeze, slowDisk
    case restart, crash, powerCut, outage, election, mastersDown, recovery
    case wipe, restore, damage, damageWithoutIndex, fullDisk, clockStep, changeWithoutEpoch

    case create, move, repair, setReplication, configure, toolCopy, handCopy, remove, forceRemove
    case delete, merge, accept, forget, vacuum, drain, drainRack, drainDirectory
    case handMove, balance, stop, lock

    case encode, decode, forceDecode, reencode, verifyShards, discardShards
    case shardDamage, shardLoss, shardClone, tableDamage

    case restoreWithCatalog, restoreMembers, clone, foreignDisk, lateDisk, retireDirectory
    case gracefulStop, wrongKey, diskOutage, badSector

    /// Those that have to meet every kind of step.
    static let faults = Array(allCases.prefix { $0 != .create })
    static let operatorFaults = Array(allCases.drop { $0 != .restoreWithCatalog })
    /// Those that have to meet every step of erasure coding as well.
    static let shardFaults: [Disturbance] = [.shardDamage, .shardLoss, .shardClone, .tableDamage]
    static let erasure = Array(allCases.drop { $0 != .encode }.prefix { $0 != .restoreWithCatalog })
    /// Those that leave every disk as the product wrote it, and the work that they may interrupt.
    static let crashes: [Disturbance] = [
        .loss, .delay, .repetition, .partition, .oneWayPartition, .freeze, .slowDisk, .restart,
        .crash, .powerCut, .outage, .election, .mastersDown, .gracefulStop, .move, .vacuum,
        .balance, .stop, .encode, .decode, .reencode, .verifyShards,
    ]
    /// Power cuts, partitions and wrong clocks.
    static let outages: [Disturbance] = [
        .powerCut, .outage, .outage, .election, .mastersDown, .partition, .oneWayPartition, .loss,
        .clockStep, .clockStep,
    ]

    var weight: Int {
        switch self {
        case .move: 8
        case .crash, .restore, .setReplication, .election, .damage: 4
        case .recovery, .delete, .forceRemove, .forget, .accept, .handCopy, .changeWithoutEpoch: 1
        case .restoreWithCatalog, .restoreMembers, .foreignDisk, .clone: 1
        case .reencode, .shardDamage, .shardLoss, .decode: 4
        default: 2
        }
    }
}

extension World {
    /// Each run leaves many kinds out, so that those which remain meet often.
    func chooseDisturbances() {
        guard !hasOnlyOutages else {
            disturbances = Disturbance.outages
            return coverage.count("seeds with outages only")
        }
        let share = [25, 50, 80][pick(0...2)]
        // Operators' faults end many guarantees, so most runs with an aim go without them.
        let hasOperatorFaults = aim == nil || chance(25)
        let chosen = (hasOnlyCrashes ? Disturbance.crashes : Disturbance.allCases).filter {
            hasErasure || !Disturbance.erasure.contains($0)
        }.filter {
            $0 == .move
                || (chance(share)
                    && (hasOperatorFaults || !Disturbance.operatorFaults.contains($0)))
        }
        disturbances =
            plant?.disturbances ?? chosen.flatMap { Array(repeating: $0, count: $0.weight) }
        // A bad sector needs files that span several, which make a run slower.
        if disturbances.contains(.badSector), rules == nil, chance(50) { oracle.padding = 2000 }
    }

    func disturbRepeatedly() {
        guard isFaulty else { return }
        if let machine = pick(from: machines), machine.usableBackup == nil || chance(25),
            machine.server?.isAlive == true,
            (disturbances + (aim?.faults ?? [])).contains(where: {
                [.restore, .restoreWithCatalog, .restoreMembers].contains($0)
            })
        {
            machine.takeBackup()
        }
        if let disturbance = pick(from: disturbances), let id = pick(from: oracle.ids) {
            disturb(disturbance, id, on: nil)
        }
        let pause = pick(50...1800) * (aim?.faults.isEmpty == false ? 2 : 1)
        timeline.after(pause * millisecond) { self.disturbRepeatedly() }
    }

    /// Most steps take milliseconds, so faults and requests are also aimed at their messages.
    func disturbJob(of id: VolumeID, on machine: Machine?) {
        guard isFaulty else { return }
        if aim?.faults.isEmpty == false, aim?.step == .record || chance(50) {
            timeline.after(pick(0...2500)) { self.strike(id, on: self.chance(70) ? machine : nil) }
        }
        let isRequest = chance(10)
        let isFault = chance(12)
        guard isRequest || isFault else { return }
        timeline.after(pick(0...2500)) { [self] in
            guard isFaulty else { return }
            if isRequest { sendRequests(to: id) }
            guard isFault, let disturbance = pick(from: disturbances) else { return }
            let isCommon = ["reconfigure", "notify", "record"].contains(steps(of: id).first)
            guard !isCommon || (now > lastDisturbance + 300 * millisecond && chance(35)) else {
                return
            }
            disturb(disturbance, id, on: chance(60) ? machine : nil)
        }
    }

    func steps(of id: VolumeID) -> [String] {
        guard let scheduler = leader?.scheduler else { return [] }
        return [scheduler.running[id], scheduler.controlling[id]].compactMap { $0?.step?.name }
    }

    /// Returns whether it was possible.
    @discardableResult
    func disturb(
        _ disturbance: Disturbance, _ id: VolumeID, on target: Machine?, isAimed: Bool = false
    ) -> Bool {
        let shardFiles = erasure.files(of: id)
        let holders = machines.filter { machine in
            machine.has(id) || shardFiles.contains { $0.machine === machine }
        }
        let isElsewhere = holders.isEmpty || (!isAimed && chance(15))
        guard let machine = target ?? pick(from: isElsewhere ? machines : holders) else {
            return false
        }
        let isInvolved = target != nil || holders.contains { $0 === machine }
        guard isInvolved || !isAimed else { return false }
        var steps = steps(of: id)
        tell("* \(disturbance), volume \(id), \(machine.address.host), during \(steps)")
        let hasHappened: Bool
        if disturbance == .crash || disturbance == .powerCut {
            // It meets what is under way when the process dies, a moment later.
            steps = []
            hasHappened = kill(machine, disturbance, within: isAimed ? 200 : 30_000) { [self] in
                if isInvolved { count(disturbance, during: self.steps(of: id)) }
            }
        } else if Disturbance.faults.contains(disturbance) {
            hasHappened = inject(disturbance, id, machine)
        } else if Disturbance.erasure.contains(disturbance) {
            hasHappened = erasure.inject(disturbance, id, on: machine)
        } else if Disturbance.operatorFaults.contains(disturbance) {
            hasHappened = OperatorFaults(world: self).inject(disturbance, id, on: machine)
        } else {
            hasHappened = command(disturbance, id, machine)
        }
        guard hasHappened else {
            tell("* not possible")
            return false
        }
        lastDisturbance = now
        if isInvolved { count(disturbance, during: steps) }
        return true
    }

    private func count(_ disturbance: Disturbance, during steps: [String]) {
        for step in steps { coverage.count(disturbance, during: step) }
        guard let step = aim?.step, steps.contains(step.rawValue) else { return }
        aim?.faults.removeAll { $0 == disturbance }
    }

    private func kill(
        _ machine: Machine, _ fault: Disturbance, within limit: Ticks, _ onDeath: @escaping Action
    ) -> Bool {
        guard machine.server?.isAlive == true,
            fault == .crash || syncMode == .always || isTolerable(machine)
        else { return false }
        let duration = faultDuration
        machine.die(within: pick(0...limit)) {
            onDeath()
            if fault == .crash { machine.crash() } else { machine.cutPower() }
            machine.start(after: duration)
        }
        return true
    }

    /// How long a fault lasts: mostly a moment, sometimes beyond every timeout.
    var faultDuration: Ticks {
        pick(1...[100, 1500, 1500, 6000, 30_000][pick(0...4)]) * millisecond
    }

    private func inject(_ fault: Disturbance, _ id: VolumeID, _ machine: Machine) -> Bool {
        let duration = faultDuration
        switch fault {
        case .loss: network.lossUntil = now + min(duration, 5 * second)
        case .delay: network.delayUntil = now + min(duration, 5 * second)
        case .repetition: network.repetitionUntil = now + duration
        case .partition, .oneWayPartition:
            partition(machine, isOneWay: fault == .oneWayPartition, until: now + duration)
        case .freeze: machine.server?.frozenUntil = now + duration
        case .slowDisk: machine.server?.slowUntil = now + duration
        case .election:
            elect(after: pick(1...400) * millisecond, lingering: chance(30) ? 0 : faultDuration)
        case .mastersDown: elect(after: duration)
        case .recovery: recoverMasters()
        case .clockStep:
            oracle.haveClocksStepped = true
            machine.clockOffset = pick(-Oracle.clockError...Oracle.clockError)
            tell("the clock of s\(machine.number) is off by \(machine.clockOffset) µs")
        case .changeWithoutEpoch:
            guard let server = machine.server, server.isAlive, server.volumes[id] != nil,
                oracle.volumes[id]?.isPublished == true
            else { return false }
            let key = pick(0...History.keyCount - 1)
            let operation = oracle.begin(id, key: key, isDelete: chance(25), on: server)
            server.receiveWithoutEpoch(operation) { [self] _ in oracle.end(operation) }
        case .outage:
            for holder in machines where holder.has(id) && holder.server?.isAlive == true {
                if hasOnlyOutages { holder.cutPower() } else { holder.crash() }
                holder.start(after: faultDuration)
            }
        default: return injectOnDisk(fault, id, machine, duration)
        }
        return true
    }

    private func partition(_ machine: Machine, isOneWay: Bool, until: Ticks) {
        let others = (0..<Network.nodes).filter { $0 != machine.number }
        let cut: [Int] =
            switch pick(0...3) {
            case 0: others
            case 1: others.filter { $0 >= Network.firstMaster }
            case 2: others.filter { $0 < Network.firstMaster }
            default: others.filter { _ in chance(40) }
            }
        let isOutbound = chance(50)
        for other in cut {
            if !isOneWay || isOutbound {
                network.block(from: machine.number, to: other, until: until)
            }
            if !isOneWay || !isOutbound {
                network.block(from: other, to: machine.number, until: until)
            }
        }
    }

    private func injectOnDisk(
        _ fault: Disturbance, _ id: VolumeID, _ machine: Machine, _ duration: Ticks
    ) -> Bool {
        guard let server = machine.server, server.isAlive else { return false }
        switch fault {
        case .fullDisk:
            let disk = machine.disk
            if chance(50) { _ = server.space.close("the disk is full") }
            if server.space.reason == nil || chance(30) { disk.state.withLock { $0.isFull = true } }
            server.statusChanged()
            timeline.after(duration) { self.makeRoom(on: machine) }
            return true
        case .damage: return damage(id, on: server, isAnywhere: false)
        case .restart: machine.stop()
        case .wipe:
            guard isTolerable(machine) else { return false }
            if machine.directories.count > 1, chance(50) {
                machine.wipeSecondDirectory()
            } else {
                machine.wipe()
            }
        case .restore:
            guard let backup = machine.usableBackup, isTolerable(machine)
            else { return false }
            machine.restore(backup)
        default:
            guard isTolerable(machine, only: id), damageAndLoseIndex(of: id, on: server) else {
                return false
            }
        }
        machine.start(after: duration)
        return true
    }

    func makeRoom(on machine: Machine) {
        machine.disk.state.withLock { $0.isFull = false }
        _ = machine.server?.space.update(at: "", total: 1, free: 1, floor: .bytes(0))
        machine.server?.statusChanged()
    }

    /// A second loss ends a volume's guarantees, so it is left out of most runs.
    private func isTolerable(_ machine: Machine, only: VolumeID? = nil) -> Bool {
        let isSecond = oracle.ids.contains { id in
            let losesBase =
                hasErasure
                && shards.basesInUse(of: id).contains {
                    shards[id].intact($0, without: machine).count < $0.dataShards
                }
            if only == nil, losesBase { return true }
            guard (only ?? id) == id, let row = oracle.volumes[id]?.row, row.mode == .epochs,
                row[machine.directory] == .member
            else { return false }
            return soundMembers(of: id).count < row.members.count
        }
        return !isSecond || (plant == nil && chance(10))
    }

    /// Leaves the machine stopped, if it was possible.
    func damageAndLoseIndex(of id: VolumeID, on server: Server) -> Bool {
        _ = server.contents(id)
        let before = server.readings[id]
        guard damage(id, on: server, isAnywhere: true) else { return false }
        server.machine.crash()
        server.machine.loseIndex(of: id)
        oracle.volumes[id]?.beforeRebuild[server.machine.number] = before
        return true
    }

    /// Changes a byte of a key's newest record: in its data, or anywhere.
    func damage(_ id: VolumeID, on server: Server, isAnywhere: Bool) -> Bool {
        if let buckets { return buckets.checker.damage(id, on: server) }
        guard let volume = server.volumes[id], let contents = server.contents(id),
            let key = pick(
                from: contents.indices.filter {
                    contents[$0] != .damaged && (isAnywhere || contents[$0] != .absent)
                }),
            (try? volume.checkpoint()) != nil, server.isAlive,
            let (generation, entry) = try? volume.locate(NeedleKey(key + 1)),
            !generation.data.isInBase(entry),
            let file = (generation.data.thin?.local ?? generation.data.file) as? SimulatedFile
        else { return false }
        // Without a full metadata CRC nothing shows a changed cookie or key, which is a stated
        // limit.
        let padding =
            Int(generation.data.length(size: entry.size)) - RecordHeader.length - Int(entry.size)
            - Record.footerLength(generation.data.version)
        let first = padding >= 4 ? 0 : RecordHeader.length - 4
        let place = isAnywhere ? pick(first...RecordHeader.length + 5) : RecordHeader.length + 4
        file.inode.rot(
            at: Int(generation.data.thin?.localOffset(entry.offset) ?? entry.offset) + place)
        tell("byte \(place) of key \(key), \(contents[key]), is damaged")
        server.readings[id] = nil
        losses.noteFault(of: id, on: server.machine)
        oracle.volumes[id]?.keys[key].damagedAt = now
        if (4..<12).contains(place) { oracle.volumes[id]?.hasGarbledKey = true }
        if chance(50), !isAnywhere {
            server.after(pick(1...1000) * millisecond) { self.read(key, of: id, on: server) }
        }
        return true
    }
}
