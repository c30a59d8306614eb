import Allocation
import Model
import ReplicaControl
import Locks
import TestSupport
import Testing

@testable import Cluster

/// Runs without random faults or clients, in which a test says what happens; the invariants are checked as ever.
extension World {
    struct Unmet: Error, CustomStringConvertible {
        let description: String
    }

    /// Runs a script with a few seeds, which vary the order of messages; each of `plants` has to fail one.
    static func play(
        racks: [Int] = [], directories: Int = 1, disks: [[[String]]] = [],
        seeds: ClosedRange<UInt64> = 1...3,
        repairDelay: Duration? = nil, hasErasure: Bool = false, catching plants: [Plant] = [],
        sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (World) throws -> Void
    ) {
        @Sendable func failure(_ seed: UInt64, _ plant: Plant?) -> String? {
            let world = World(seed: seed, plant: plant, hasErasure: hasErasure)
            world.isFaulty = false
            world.hasDiskServers = false
            world.settings.repairDelay = repairDelay
            do {
                try world.inDirectory {
                    if !disks.isEmpty { world.rules = RuleOperator(world) }
                    world.addMachines(withDisks: disks)
                    world.addMachines(racks, directories: directories)
                    world.propose(.enableCatalog(authority: 1))
                    world.elect(after: 0)
                    world.checkRepeatedly()
                    try world.run(for: 4 * second)
                    try script(world)
                }
                return nil
            } catch {
                if hasErasure, let plant,
                    !plant.invariants.contains(world.violation?.invariant ?? 0)
                {
                    print("planted bug \(plant) has another effect: \(error)")
                    return nil
                }
                return "seed \(seed): \(error)"
            }
        }
        let failures = Mutex<[String]>([])
        // Not on the test's own thread: the world runs tasks, and that one is inside a task already.
        BackgroundThread {
            var found = seeds.compactMap { failure($0, nil) }
            for plant in plants {
                // A power cut may happen to keep what a bug has failed to sync, so one seed is not enough.
                let first = seeds.lazy.compactMap { failure($0, plant) }.first { _ in true }
                guard let failure = first else {
                    found.append("the planted bug \(plant) was not caught")
                    continue
                }
                print("planted bug \(plant): \(failure.prefix { $0 != "\n" })")
            }
            failures.withLock { [found] in $0 = found }
        }.join()
        #expect(failures.withLock { $0 } == [], sourceLocation: sourceLocation)
    }

    func expect(_ isMet: Bool, _ what: String, line: Int = #line) throws {
        guard !isMet else { return }
        let state = oracle.ids.map(describe).joined(separator: "\n")
        throw Unmet(description: "line \(line): expected \(what)\n\(state)")
    }

    /// Runs until something has happened, for at most two minutes.
    func wait(for what: String, line: Int = #line, _ hasHappened: () -> Bool) throws {
        let deadline = now + 120 * second
        try run { hasHappened() || now > deadline }
        try expect(hasHappened(), what, line: line)
    }

    /// Waits until a volume is whole, equal and healthy on these servers, without an operator.
    func waitForOrder(_ id: VolumeID, on numbers: [Int]? = nil, line: Int = #line) throws {
        try wait(for: "the volume to be in order on \(numbers ?? [])", line: line) {
            (numbers ?? holders(of: id)) == holders(of: id) && problem(of: id) == nil
        }
    }

    /// The numbers of the running servers that have a volume.
    func holders(of id: VolumeID) -> [Int] { servers(with: id).map(\.machine.number) }

    func key(_ number: Int) -> ServerKey { server(of: machines[number])?.key ?? -1 }

    func contents(_ id: VolumeID, on number: Int) -> [Content]? {
        machines[number].server?.contents(id)
    }

    /// A volume with a file under each key.
    func makeVolume(
        _ replication: UInt8, ttl: TimeToLive = .none, on numbers: [Int], mayMove: Bool = false,
        isNamed: Bool = false,
        line: Int = #line
    ) throws -> VolumeID {
        let servers = numbers.compactMap { server(of: machines[$0]) }
        let isAsked = createVolume(
            ReplicaPlacement(stored: replication), ttl: ttl, on: servers, isNamed: isNamed)
        try expect(isAsked, "the volume to be created", line: line)
        let id = VolumeID(oracle.ids.count)
        if mayMove { try run(for: 8 * second) }
        try waitForOrder(id, on: mayMove ? nil : numbers, line: line)
        oracle.volumes[id]?.isPublished = true
        for key in 0..<History.keyCount { try put(key, in: id, on: holders(of: id)[0], line: line) }
        return id
    }

    /// Returns whether the change was acknowledged.
    func attempt(_ key: Int, in id: VolumeID, on number: Int, isDelete: Bool = false) throws -> Bool
    {
        guard let server = machines[number].server else { return false }
        let outcome = Box<Bool?>(nil)
        change(key, of: id, on: server, isDelete: isDelete) { outcome.value = $0 }
        try wait(for: "an answer") { outcome.value != nil }
        return outcome.value == true
    }

    func put(_ key: Int, in id: VolumeID, on number: Int, line: Int = #line) throws {
        try expect(try attempt(key, in: id, on: number), "a write to succeed", line: line)
    }

    func delete(_ key: Int, in id: VolumeID, on number: Int, line: Int = #line) throws {
        let isDone = try attempt(key, in: id, on: number, isDelete: true)
        try expect(isDone, "a delete to succeed", line: line)
    }

    /// Returns what a server replies to a client's read.
    func get(_ key: Int, in id: VolumeID, on number: Int) throws -> ClientRead.Reply? {
        guard let server = machines[number].server else { return nil }
        let reply = Box<ClientRead.Reply?>(nil)
        ClientRead(key: key, id: id, server: server) { reply.value = $0 }.start()
        try wait(for: "an answer") { reply.value != nil }
        return reply.value
    }

    /// Submits a request, and calls `meanwhile` after each event until its job has ended.
    @discardableResult
    func perform(
        _ request: JobRequest, for id: VolumeID, line: Int = #line, meanwhile: () -> Void = {}
    ) throws -> Job {
        guard let leader else { throw Unmet(description: "line \(line): there is no leader") }
        let result = Box<Result<Job, any Error>?>(nil)
        timeline.spawn {
            do {
                result.value = .success(try await Executor(leader).perform(request, for: id))
            } catch {
                result.value = .failure(error)
            }
        }
        try wait(for: "the job to end", line: line) {
            meanwhile()
            return result.value != nil
        }
        guard let outcome = result.value else { throw Unmet(description: "no result") }
        return try outcome.get()
    }
}
