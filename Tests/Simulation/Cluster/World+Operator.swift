import Allocation
import Model
import Platform
import ReplicaControl

@testable import Cluster
@testable import Master
@testable import Needles
@testable import Replication

/// What operators and tools do, at any moment.
extension World {
    /// 000, 001, 010, 002 and 011; with a second data center also 100 and 101.
    private var anyPlacement: ReplicaPlacement {
        let hasSecondCenter = machines.last?.location.dataCenter != machines[0].location.dataCenter
        let all: [UInt8] = [0, 0, 1, 1, 10, 2, 2, 11] + (hasSecondCenter ? [100, 101] : [])
        let possible = (plant?.placements ?? all).map(ReplicaPlacement.init(stored:)).filter {
            $0.fit(machines.map(\.location)) == $0.copies
        }
        return pick(from: possible) ?? .single
    }

    @discardableResult
    func createVolume(limit: Int = 5, ttl: TimeToLive? = nil) -> Bool {
        guard let leader, oracle.ids.count < limit else { return false }
        let replication = anyPlacement
        guard let chosen = chooseServers(for: replication, among: leader) else { return false }
        let usual: TimeToLive = plant == nil && chance(12) ? TimeToLive(minutes: 1) : .none
        return createVolume(replication, ttl: ttl ?? usual, on: chosen)
    }

    func chooseServers(
        for replication: ReplicaPlacement, among leader: Leader, areResponsive: Bool = false
    )
        -> [ConnectedServer]?
    {
        let diskType = rules == nil ? "" : "ssd"
        let unlinked = PeerFailure.serversToAvoid(in: leader.topology)
        var pool = leader.map.connectedServers.filter {
            !leader.map.isDrained($0) && $0.diskTypes.contains(diskType)
                && !(areResponsive && ($0.isSilent || unlinked[$0.key] != nil))
        }
        pool.shuffle(using: &generator)
        var chosen: [ConnectedServer] = []
        for server in pool where chosen.count < replication.copies {
            let places = chosen.map(\.location) + [server.location]
            let rest = pool.filter { other in
                other !== server && !chosen.contains { $0 === other }
            }
            if replication.fit(places) == places.count,
                replication.canComplete(places, from: rest.map(\.location))
            {
                chosen.append(server)
            }
        }
        return chosen.count == replication.copies ? chosen : nil
    }

    func createVolume(
        _ replication: ReplicaPlacement, ttl: TimeToLive, on chosen: [ConnectedServer],
        isNamed: Bool = false
    )
        -> Bool
    {
        let id = oracle.addVolume(ttl: ttl)
        let info = VolumeInfo(
            id: id, collection: "", replication: replication, ttl: ttl,
            diskType: rules == nil ? "" : "ssd")
        return submit(
            .create(
                info, on: chosen.map(\.key), preallocate: 0, timeout: .seconds(5), isNamed: isNamed),
            id)
    }

    @discardableResult
    func submit(_ request: JobRequest, _ id: VolumeID) -> Bool {
        guard let leader else { return false }
        do {
            _ = try Executor(leader).submit(request, for: id)
            tell("the operator asks for \("\(request)".prefix(60)) of volume \(id)")
            coverage.count("requests")
            buckets?.losses.note(request, for: id)
            return true
        } catch {
            tell("\("\(request)".prefix(60)) of volume \(id) is refused: \(error)")
            return false
        }
    }

    func command(_ command: Disturbance, _ id: VolumeID, _ machine: Machine) -> Bool {
        guard let leader else { return false }
        let key = leader.connections.first { $0.machine === machine }?.key
        switch command {
        case .create: return createVolume()
        case .move:
            let target = chance(50) ? nil : pick(from: leader.connections)?.key
            return submit(.move(from: key, to: target), id)
        case .repair: return submit(.repair, id)
        case .setReplication:
            let placement = anyPlacement
            if machine.isDiskServer, placement == .single, let key {
                return submit(.degrade(to: key), id)
            }
            return submit(.setReplication(placement), id)
        case .remove, .forceRemove:
            guard let key else { return false }
            let rule: RemovalRule =
                command == .forceRemove ? .force : chance(15) ? .ifEmpty : .proof
            return submit(.remove(key, rule, isTool: chance(20)), id)
        case .delete: return submit(.delete, id)
        case .merge: return submit(.merge(including: chance(50) ? nil : key), id)
        case .accept: return submit(.accept(chance(50) ? nil : key), id)
        case .forget: return submit(.forget, id)
        case .vacuum:
            timeline.spawn {
                _ = await Executor(leader).vacuum([id], threshold: 0, queueTimeout: .seconds(5))
            }
        case .drain: drain(leader.map.drains.isEmpty ? [machine] : [])
        case .drainRack: drain(machines.filter { $0.location == machine.location })
        case .drainDirectory:
            guard machine.directories.count > 1 else { return false }
            setDrains([DrainKey.directory(machine.directory(of: id).name)])
        case .handMove:
            guard machine.directories.count > 1, machine.has(id), machine.server?.isAlive == true
            else { return false }
            machine.moveByHand(id)
            machine.start(after: faultDuration)
        case .balance:
            leader.scheduler.requestBalance()
            leader.notifyStateChanged()
        case .stop:
            guard let job = leader.scheduler.jobs.first(where: { $0.volume == id }) else {
                return false
            }
            return (try? Executor(leader).stop(job.id)) != nil
        case .lock:
            leader.lockHolder = "a tool"
            timeline.after(faultDuration) { leader.lockHolder = nil }
        default: return useTool(command, id, machine)
        }
        return true
    }

    /// The running server of a machine as the leader knows it; `nil` if it is not connected.
    func server(of machine: Machine) -> ConnectedServer? {
        leader?.connections.first { $0 === machine.server?.connection }?.server
    }

    /// Drains these machines, and no others.
    func drain(_ machines: [Machine]) {
        setDrains(machines.flatMap(\.drainMarks))
    }

    func isDrained(_ machine: Machine) -> Bool {
        machine.drainMarks.contains(where: drains.contains)
    }

    func isDrained(_ directory: Machine.Directory) -> Bool {
        drains.contains(DrainKey.directory(directory.name))
    }

    /// Whether a machine has a replica that is to leave.
    func isLeaving(_ id: VolumeID, _ machine: Machine) -> Bool {
        machine.has(id) && (isDrained(machine) || isDrained(machine.directory(of: id)))
    }

    var drains: [DirectoryID] {
        register.drains
    }

    func setDrains(_ marks: [DirectoryID]) {
        propose(.setDrains(marks.sorted()))
        leader?.setDrained(drains)
    }

    /// What is asked of volume servers directly.
    private func useTool(_ command: Disturbance, _ id: VolumeID, _ machine: Machine) -> Bool {
        guard machine.has(id), oracle.volumes[id]?.isPublished == true else { return false }
        guard command != .configure else {
            let replication = anyPlacement
            for server in servers(with: id) {
                server.after(pick(1...20) * millisecond) { server.configure(id, replication) }
            }
            return true
        }
        guard let target = pick(from: machines.filter { !$0.has(id) })?.server, target.isAlive
        else {
            return false
        }
        target.copy(id, from: machine, isHeld: command == .toolCopy) { [self] result in
            guard command == .toolCopy, case .success = result else { return }
            target.after(10 * millisecond) { [self] in
                if let key = self.server(of: target.machine)?.key { submit(.join(key), id) }
            }
        }
        return true
    }
}

extension Server {
    /// `VolumeConfigure`.
    func configure(_ id: VolumeID, _ replication: ReplicaPlacement) {
        guard let volume = volumes[id], (try? host.prepare(volume, for: replication)) != nil,
            (try? volume.configure(replication)) != nil
        else { return }
        host.configured(volume)
    }
}

extension Machine {
    fileprivate var drainMarks: [DirectoryID] {
        DrainKey.server(id: directories[0].name, directories: directories.map(\.name))
    }
}
