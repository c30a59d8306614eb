import ClusterClient
import Model
import Needles
import Platform
import Locks
import TestSupport

@testable import Backup

/// One seeded history of a cluster and its backup directory, with the checks of every command in it.
actor BackupSequence {
    struct Violation: Error, CustomStringConvertible {
        let description: String
    }

    /// What a run has to save of a volume: its settings, and any content that it had during the run.
    private struct Expected {
        let info: VolumeInfo
        var contents: [ModelCluster.Content]
    }

    private struct Saved {
        let scope: VolumeScope
        let volumes: [VolumeID: Expected]
    }

    private static let collections = ["", "a", "b"]

    private var world: BackupWorld
    private var random: Seed
    private var trace: [String] = []
    private var lastID: VolumeID = 0
    /// The volumes of the run that is going on.
    private var running: [VolumeID: Expected] = [:]
    /// By generation: what the last run under that number had to save.
    private var saved: [Int: Saved] = [:]
    /// The contents that each volume has had in the runs since its last complete one, and in that one.
    private var restorable: [VolumeID: [ModelCluster.Content]] = [:]
    /// Every `-generations` so far, oldest first.
    private var numbers: [(scope: VolumeScope, keeps: Int)] = []
    /// The keys that clients have deleted since each volume's last vacuum.
    private var deleted: [VolumeID: Set<NeedleKey>] = [:]
    /// Requests until a scheduled backup starts during a restore.
    private var countdown = 0
    /// The time of all files, because a seed must not depend on when the clock's second changes.
    private let modified = WallClock.seconds

    private var cluster: ModelCluster { world.cluster }

    init(seed: UInt64, bug: PlantedBug? = nil) throws {
        world = try BackupWorld(bug: bug)
        random = Seed(value: seed)
    }

    func run(actions: Int = 30) async throws(Violation) {
        do {
            for _ in 0..<2 { try await createVolume() }
            for _ in 0..<actions { try await act() }
            for summary in try world.list() where summary.state == .complete {
                try await restoreElsewhere(summary.generation.number)
            }
        } catch {
            throw Violation(description: (trace + ["\(error)"]).joined(separator: "\n  "))
        }
    }

    private func act() async throws {
        switch Int.random(in: 0..<20, using: &random) {
        case 0: if lastID < 6 { try await createVolume() }
        case 1...5: for _ in 0..<3 { try await change() }
        case 6: try disturb()
        case 7...13: try await backUp()
        case 14: try await backUpToSmallDisk()
        case 15...17:
            if let number = try completeGeneration() {
                try await restoreElsewhere(number, withFaults: true)
            }
        default:
            guard let number = try completeGeneration() else { return }
            try await repair(from: number)
            try await restoreInPlace(number)
        }
    }

    private func oneIn(_ count: Int) -> Bool { Int.random(in: 0..<count, using: &random) == 0 }

    private func require(_ condition: Bool, _ text: @autoclosure () -> String) throws {
        if !condition { throw Violation(description: text()) }
    }

    // MARK: Clients and failures

    private func createVolume() async throws {
        lastID += 1
        let info = VolumeInfo(
            id: lastID, collection: BackupSequence.collections.randomElement(using: &random) ?? "",
            replication: try ReplicaPlacement(parsing: oneIn(3) ? "001" : "000"),
            ttl: try TimeToLive(parsing: oneIn(4) ? "1y" : ""))
        trace.append("create \(info.name)")
        try cluster.create(info)
        for _ in 0..<2 { try await write(to: info.id) }
        // No backup has seen this volume, so only the catalog tells of it.
        if oneIn(6), !cluster.volumes.contains(where: \.isDown) {
            cluster.change(info.id) { $0.isDown = true }
        }
    }

    /// Writes, deletes or vacuums in a volume that is up.
    private func change() async throws {
        guard let id = cluster.volumes.filter({ !$0.isDown }).randomElement(using: &random)?.info.id
        else { return }
        switch Int.random(in: 0..<6, using: &random) {
        case 0:
            trace.append("vacuum \(id)")
            try await cluster.volume(id).vacuum()
            deleted[id] = nil
        case 1:
            // Key 1 stays: a restore leaves out some volumes without files.
            let key = NeedleKey.random(in: 2...5, using: &random)
            if try cluster.volume(id).isLive(key) { deleted[id, default: []].insert(key) }
            _ = try await cluster.volume(id).removeValue(at: key, cookie: 7)
        default: try await write(to: id)
        }
        if running[id] != nil {
            let content = try await cluster.content(of: id)
            running[id]?.contents.append(content)
        }
    }

    private func write(to id: VolumeID) async throws {
        let volume = try cluster.volume(id)
        let key = try volume.isLive(1) ? NeedleKey.random(in: 1...5, using: &random) : 1
        var metadata = Volume.Metadata(
            name: "name\(random.next() % 10)", lastModified: modified)
        var value = random.bytes(.random(in: 1...3000, using: &random))
        if oneIn(2), let old = try await volume.entry(at: key, cookie: 7) {
            // Only the name or the pairs change, and the record keeps its size.
            value = old.value
            metadata.lastModified = old.metadata.lastModified
        }
        metadata.attributes = ["Owner": "\(random.next() % 2)"]
        _ = try await volume.put(value, at: key, cookie: 7, metadata: metadata)
    }

    private func disturb() throws {
        guard let row = cluster.volumes.randomElement(using: &random) else { return }
        if oneIn(4) {
            trace.append("new masters")
            cluster.catalog.withLock { $0.topologyID += "'" }
        } else if oneIn(3) {
            trace.append("delete \(row.info.name)")
            try cluster.delete(row.info.id)
        } else {
            let down = cluster.volumes.first(where: \.isDown) ?? row
            trace.append("\(down.isDown ? "start" : "stop") \(down.info.name)")
            cluster.change(down.info.id) { $0.isDown.toggle() }
        }
    }

    // MARK: Backups

    private func backUp() async throws {
        var options = BackupOptions(keeping: oneIn(3) ? .random(in: 1...3, using: &random) : nil)
        if oneIn(3), let info = cluster.volumes.randomElement(using: &random)?.info {
            options.scope =
                oneIn(2) ? VolumeScope(volume: info.id) : VolumeScope(collection: info.collection)
        }
        options.isFull = oneIn(8)
        if oneIn(4) { options.ttl = try TimeToLive(parsing: "3d") }
        if oneIn(4) { options.replication = try ReplicaPlacement(parsing: "010") }
        if let keeps = options.generations { numbers.append((options.scope, keeps)) }
        for _ in 0..<2 where oneIn(2) {
            let isFull = oneIn(3)
            if isFull {
                world.disk.capacity = world.disk.used + .random(in: 0...6000, using: &random)
            }
            let steps = Steps(
                limit: isFull ? .max : .random(in: 0...(60 * Int(lastID)), using: &random))
            _ = try await backUp(options, steps: steps)
            world.disk.capacity = .max
            if steps.hasStopped, oneIn(2) {
                trace.append("power failure")
                try world.disk.cache.losePower()
            }
            try checkCompleteGenerations()
            if isFull { try await checkPlainRestore() }
            // An operator need not repeat a command, and then it is open whether its number was stored.
            if options.generations == nil, oneIn(3) { return }
        }
        try await finishBackup(options)
        try checkCompleteGenerations()
    }

    /// Keeps one generation of vacuumed volumes, on a disk that has room for only some new copies.
    private func backUpToSmallDisk() async throws {
        let options = BackupOptions(keeping: 1)
        numbers.append((options.scope, 1))
        try await finishBackup(options)
        for row in cluster.volumes where !row.isDown {
            try await write(to: row.info.id)
            try await cluster.volume(row.info.id).vacuum()
            deleted[row.info.id] = nil
        }
        let capacity = world.disk.used + .random(in: 4000...12_000, using: &random)
        for _ in 0..<3 {
            world.disk.capacity = capacity
            let steps = Steps(limit: .random(in: 0...(90 * Int(lastID)), using: &random))
            _ = try await backUp(options, steps: steps)
            world.disk.capacity = .max
            if steps.hasStopped, oneIn(2) { try world.disk.cache.losePower() }
            try checkCompleteGenerations()
            try await checkPlainRestore()
            if oneIn(3) { try disturb() }
        }
    }

    /// Checks that the newest generation has each volume as of its last complete run, or later.
    private func checkPlainRestore() async throws {
        guard let number = try world.list().last?.generation.number else { return }
        let target = try ModelCluster(id: "other")
        // The restore reports the volumes that no run has reached yet.
        try? await world.restore(number, into: target)
        for (id, contents) in restorable where cluster[id]?.isDeleted == false {
            try require(target[id] != nil, "a plain restore lacks volume \(id)")
            try require(
                contents.contains(try await target.content(of: id)),
                "a plain restore has other files in volume \(id)")
        }
    }

    /// Runs a backup that nothing stops, which has to end as the state of the cluster says.
    private func finishBackup(_ options: BackupOptions, isPruning: Bool = true) async throws {
        let rows = cluster.volumes.filter { options.scope.contains($0.info.name) }
        let before = try rows.map { try world.generations(of: $0.info.id) }
        let complete = try rows.map { try lastComplete(of: $0.info) }
        let generation = try await backUp(options, steps: Steps()).get()
        let down = rows.filter(\.isDown).map(\.info.id)
        try require(
            generation.failed == down, "\(generation.failed ?? []) failed, and \(down) are down")
        let state = try world.list().last?.state
        try require(
            (state == .complete) == down.isEmpty,
            "generation \(generation.number) is \(state as Any)")
        for (row, (earlier, last)) in zip(rows, zip(before, complete))
        where !row.isDown && isPruning {
            let all = earlier.filter { $0 != generation.number } + [generation.number]
            let spared = down.isEmpty ? nil : last.flatMap { last in all.first { $0 >= last } }
            let wanted = all.filter { $0 == spared || all.suffix(keeps(row.info)).contains($0) }
            let found = try world.generations(of: row.info.id)
            try require(
                found == wanted,
                "volume \(row.info.id) has generations \(found), not \(wanted)")
        }
    }

    private func lastComplete(of info: VolumeInfo) throws -> Int? {
        try world.list().map(\.generation)
            .last {
                $0.isComplete && $0.scope?.contains(info.name) == true
                    && $0.names.contains(info.name)
            }?.number
    }

    private func keeps(_ info: VolumeInfo) -> Int {
        numbers.last { $0.scope.contains(info.name) }?.keeps ?? BackupOptions.defaultGenerations
    }

    /// Runs a backup while clients write, and notes what it had to save if it finishes a generation.
    private func backUp(_ options: BackupOptions, steps: Steps) async throws -> Result<
        Generation, any Error
    > {
        running = [:]
        for row in cluster.volumes where options.scope.contains(row.info.name) {
            running[row.info.id] = Expected(
                info: row.info, contents: [try await cluster.content(of: row.info.id)])
        }
        let before = try cluster.volumes.map {
            ($0.info, try world.generations(of: $0.info.id))
        }
        let finished = try world.list().filter { $0.state != .unfinished }.map(\.generation.number)
        let console = RecordingConsole()
        let budget = Atomic(3)
        let result: Result<Generation, any Error>
        do {
            result = .success(
                try await world.backUp(options, console, steps: steps) {
                    // A volume is tried five times, and each vacuum can spoil one attempt.
                    guard await self.oneIn(25), budget.subtract(1, ordering: .relaxed).oldValue > 0
                    else { return }
                    try await self.change()
                })
        } catch let error as ClientFailure where error.isPermanent && !options.rebinds {
            // New masters cannot be recognized if every volume was vacuumed or is down.
            trace.append("refused: \(error)")
            var options = options
            options.rebinds = true
            return try await backUp(options, steps: steps)
        } catch {
            result = .failure(error)
        }
        trace.append(
            "backup \(options.scope), keeping \(options.generations ?? 0): \(result.map(\.number))")
        trace.append(console.text)
        if let newest = try world.list().last, newest.state != .unfinished,
            !finished.contains(newest.generation.number)
        {
            saved[newest.generation.number] = Saved(scope: options.scope, volumes: running)
            for id in running.keys where newest.generation.isComplete { restorable[id] = [] }
        }
        for (id, expected) in running { restorable[id]? += expected.contents }
        running = [:]
        for (info, earlier) in before {
            let count = earlier.count
            let complete = try lastComplete(of: info).flatMap { earlier.contains($0) ? $0 : nil }
            let mayBeReplaced =
                world.disk.capacity != .max && keeps(info) == 1 && options.scope.contains(info.name)
                && cluster[info.id]?.isDown == false
            try require(
                try mayBeReplaced || complete.map(world.generations(of: info.id).contains) ?? true,
                "volume \(info.id) has lost its last complete generation")
            let wanted = world.disk.capacity == .max ? keeps(info) : 1
            let least = options.scope.contains(info.name) ? min(count, wanted) : count
            try require(
                try world.generations(of: info.id).count >= least,
                "volume \(info.id) was pruned too far")
        }
        return result
    }

    private func checkCompleteGenerations() throws {
        for summary in try world.list() {
            let number = summary.generation.number
            try require(
                summary.state != .incomplete || !summary.generation.isComplete,
                "generation \(number) was complete, and has lost data")
            guard summary.state == .complete else { continue }
            let volumes = saved[number].map { Set($0.volumes.keys) }
            // An interrupted run may have saved a volume before its deletion.
            let listed = summary.generation.names.map(\.id)
                .filter { volumes?.contains($0) == true || cluster[$0]?.isDeleted != true }
            try require(
                volumes == Set(listed),
                "generation \(number) is complete with \(summary.generation.volumes), not \(volumes ?? [])"
            )
        }
        if let number = try completeGeneration(), let scope = saved[number]?.scope {
            try world.verify(number, scope)
        }
    }

    // MARK: Restores

    private func completeGeneration() throws -> Int? {
        try world.list().filter { $0.state == .complete && $0.whole > 0 }.randomElement(
            using: &random)?
            .generation.number
    }

    /// Restores a generation into a cluster that has never had its volumes, or has deleted them.
    private func restoreElsewhere(_ number: Int, withFaults: Bool = false) async throws {
        guard let saved = saved[number], !saved.volumes.isEmpty else { return }
        trace.append("restore \(number) elsewhere")
        let target = try ModelCluster(id: "other")
        if oneIn(2) {
            let rows = saved.volumes.mapValues { ModelCluster.Row(info: $0.info, isDeleted: true) }
            target.catalog.withLock { $0.rows = rows }
        }
        if oneIn(3) { target.catalog.withLock { $0.full = ModelCluster.nodes[0] } }
        for _ in 0..<2 where withFaults && !oneIn(3) {
            let steps = Steps(limit: .random(in: 0...(30 * saved.volumes.count), using: &random))
            try? await world.restore(number, saved.scope, into: target, steps: steps)
        }
        countdown = withFaults && oneIn(2) ? .random(in: 1...10, using: &random) : 0
        try await world.restore(number, saved.scope, into: target) {
            try await self.startScheduledBackup()
        }
        for (id, expected) in saved.volumes {
            try require(
                expected.contents.contains(try await target.content(of: id)),
                "volume \(id) has other files")
            let row = target[id]
            let wanted = expected.info
            try require(
                row?.info.name == wanted.name && row?.info.ttl == wanted.ttl
                    && row?.info.replication == wanted.replication
                    && row?.members.count == wanted.replication.copies,
                "volume \(id) was restored as \(row as Any)")
        }
    }

    /// Starts a backup that would prune every earlier generation, when the countdown ends.
    private func startScheduledBackup() async throws {
        countdown -= 1
        guard countdown == 0 else { return }
        var options = BackupOptions(keeping: 1)
        options.isFull = true
        numbers.append((options.scope, 1))
        try await finishBackup(options, isPruning: false)
    }

    /// Runs the restores that weed advises, which must undo no change that a volume remembers.
    private func repair(from number: Int) async throws {
        for row in cluster.volumes where !row.isDown && saved[number]?.volumes[row.info.id] != nil {
            let id = row.info.id
            trace.append("repair volume \(id) from \(number)")
            var options = RestoreOptions()
            options.replacesDamaged = true
            options.addsLost = true
            let before = try await cluster.content(of: id)
            try await world.restore(number, VolumeScope(volume: id), into: cluster, options)
            let after = try await cluster.content(of: id)
            try require(before.allSatisfy(after.contains), "volume \(id) has lost a change")
            let added = Set(after.map(\.key)).subtracting(before.map(\.key))
            try require(
                added.isDisjoint(with: deleted[id] ?? []), "volume \(id) has undone a delete")
        }
    }

    /// Takes a volume of the live cluster back to a generation, as far as `-overwrite` does.
    private func restoreInPlace(_ number: Int) async throws {
        let rows = cluster.volumes.filter {
            !$0.isDown && saved[number]?.volumes[$0.info.id] != nil
        }
        guard let id = rows.randomElement(using: &random)?.info.id,
            let expected = saved[number]?.volumes[id]
        else { return }
        trace.append("restore volume \(id) of \(number) in place")
        var options = RestoreOptions()
        options.addsMissing = true
        options.overwrites = true
        let scope = VolumeScope(volume: id)
        if oneIn(2) {
            let steps = Steps(limit: .random(in: 0...30, using: &random))
            try? await world.restore(number, scope, into: cluster, options, steps: steps)
        }
        try await world.restore(number, scope, into: cluster, options)
        let content = try await cluster.content(of: id)
        try require(
            expected.contents.contains { $0.allSatisfy(content.contains) },
            "volume \(id) lacks files of generation \(number)")
    }
}
