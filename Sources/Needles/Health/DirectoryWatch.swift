import Log
package import Model
import Platform
import Locks

/// A part of a server that keeps files of its own in the store's directories, such as shards.
package protocol DirectoryTenant: Sendable {
    /// Returns the paths of up to `limit` of its files in a directory.
    func files(inDirectory number: Int, limit: Int) -> [String]
    /// Stops using a directory that has failed.
    func close(directory number: Int)
    /// Finds its files in a directory, as at the start; blocks.
    func open(directory number: Int)
}

/// Takes a store's directory out of service and back into it, as its ``DirectoryHealth`` decides.
///
/// The volumes of a failed directory are withdrawn: they refuse changes, and serve only reads that
/// no other replica can serve. When the disk recovers, they are opened again.
struct DirectoryWatch: Sendable {
    private let number: Int
    private let table: VolumeStore.Table
    private let workers: DirectoryWorkers
    private let configuration: StoreConfiguration
    private let environment: VolumeEnvironment
    private let health: DirectoryHealth
    /// The file with the directory's id, which gives probes something to read even without volumes.
    private let identity: (any DiskFile)?

    /// Returns `nil` for a store that does not monitor its disks.
    init?(_ number: Int, of store: VolumeStore) {
        guard let monitor = store.monitors[number] else { return nil }
        self.number = number
        table = store.table
        workers = store.workers[number]
        health = monitor.health
        configuration = store.configuration
        environment = store.environment(number)
        identity = try? environment.disk.open(monitor.path + "/vol_dir.uuid", .read)
    }

    private var directory: StoreConfiguration.Directory { configuration.directories[number] }
    private var tenant: (any DirectoryTenant)? { table.state.withLock { $0.tenant } }

    /// Probes the disk if that is due, and returns whether the directory is in service; blocks.
    func tick() -> Bool {
        let change = health.tick(period: configuration.probeSeconds, probes: probes)
        guard table.failure(of: number) != nil else {
            guard case .failed(let error) = change else { return true }
            withdraw(after: error)
            return false
        }
        return !health.hasFailed && workers.isMounted && restore()
    }

    /// Returns a probe for the data disk, and another one if the indexes have their own directory.
    private func probes() -> [ReadProbe] {
        let all = table.volumes(in: number)
        let large = all.lazy.filter { $0.localSize > ReadProbe.sector }.prefix(ReadProbe.fileLimit)
        let generations = (large.isEmpty ? Array(all.prefix(1)) : Array(large)).map { volume in
            volume.state.withLock { $0.generation }
        }
        let files = generations.map(\.data.localFile) + [identity].compactMap(\.self)
        let others = tenant?.files(inDirectory: number, limit: ReadProbe.fileLimit) ?? []
        let data = ReadProbe(
            samples: files.map { .open($0) } + others.map { .path($0, on: environment.disk) })
        guard directory.indexPath != nil else { return [data] }
        let indexes = generations.map(\.index.path)
        return [data, ReadProbe(samples: indexes.map { .path($0, on: environment.disk) })]
    }

    /// Takes the directory's volumes and the tenant's files out of service.
    private func withdraw(after error: DiskError) {
        let reason = DirectoryProblem.failed("\(error)")
        environment.logger.error("\(directory.path): \(reason)")
        let slots = table.state.withLock { $0.slots.withdraw(number, reason) }
        for volume in slots.compactMap(\.volume) { volume.withdraw() }
        tenant?.close(directory: number)
        table.changed()
    }

    /// Puts a recovered directory back into service, and returns `false` if that has to wait.
    ///
    /// The volumes are opened again, so that the leader treats them like those of a restarted
    /// server.
    private func restore() -> Bool {
        let former = table.state.withLock { $0.slots.withdrawn[number] ?? [:] }.values
            .compactMap(\.volume)
        for volume in former { volume.discardCompaction() }
        // The cleanup of a compaction or a move would remove files of the reopened volume.
        guard !former.contains(where: \.isCompactingNow),
            environment.disk.exists(directory.path + "/vol_dir.uuid")
        else { return false }
        for volume in former { table.closeWithdrawn(volume.id) }
        tenant?.open(directory: number)
        let names = table.state.withLock { state in
            state.slots.restore(number).filter { name in
                guard state.slots[name.id] == nil else {
                    state.duplicates[name.id, default: []].append(
                        DuplicateCopy(directory: number, name: name))
                    return false
                }
                state.slots[name.id] = .opening(directory: number, name)
                return true
            }
        }
        environment.logger.notice("\(directory.path) can be read again, and is back in service")
        for name in names where !table.state.withLock({ $0.isClosed }) { reopen(name) }
        table.changed()
        return true
    }

    private func reopen(_ name: VolumeName) {
        let slot: VolumeStore.Slot
        do throws(NeedleError) {
            let (volume, report) = try Volume.open(
                paths: configuration.paths(number, name), environment: environment,
                diskID: UInt32(number), diskType: directory.diskType)
            for damage in report.damages { environment.logger.error("\(damage)") }
            slot = .open(volume)
        } catch {
            environment.logger.error(
                "volume \(name.id) in \(directory.path) is not served: \(error)")
            slot = .failed(directory: number, name, error.description)
        }
        table.state.withLock { $0.slots[name.id] = slot }
        table.changed()
    }
}

extension Volume {
    /// Refuses all further changes without touching the disk; reads are still tried.
    func withdraw() {
        committer.close()
        committer.failWaiting(.closed(id))
    }
}

extension VolumeStore.Table {
    /// Returns why a directory has been taken out of service since the start.
    func failure(of directory: Int) -> String? { state.withLock { $0.slots.failures[directory] } }

    /// Closes a withdrawn volume, so that its index can be opened again; blocks.
    func closeWithdrawn(_ id: VolumeID) {
        for volume in state.withLock({ $0.slots.takeWithdrawn(id) }) {
            volume.withdraw()
            try? volume.settle()
            volume.release()
        }
    }
}

extension VolumeStore {
    /// Why directories have been taken out of service since the start, by their positions.
    package var directoryFailures: [Int: String] { table.state.withLock { $0.slots.failures } }

    /// Returns whether a directory was opened at the start, and can still be read.
    package func isInService(_ directory: Int) -> Bool {
        space.failures[directory] == nil && table.failure(of: directory) == nil
    }

    /// Returns a volume of a failed directory, for reads that no other replica can serve.
    package func withdrawnVolume(_ id: VolumeID) -> Volume? {
        table.state.withLock { $0.slots.withdrawn.values.lazy.compactMap { $0[id]?.volume }.first }
    }

    package func setTenant(_ tenant: (any DirectoryTenant)?) {
        table.state.withLock { $0.tenant = tenant }
    }
}
