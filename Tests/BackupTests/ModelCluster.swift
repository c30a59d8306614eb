import Log
import Model
import Needles
import Locks
import TestSupport

/// A cluster in one process: the storage engine holds the volumes, and a table stands for the leader's catalog.
///
/// Each volume is stored once, however many members the catalog gives it.
final class ModelCluster: Sendable {
    typealias Content = [Volume.Entry]

    struct Row {
        var info: VolumeInfo
        var members: [PeerAddress] = []
        /// A server whose replica is mounted and has not been accepted.
        var unlisted: PeerAddress?
        var isDeleted = false
        var epoch: UInt64 = 1
        /// The identity that the servers report for the data file.
        var fileID: UInt64 = 0
        var isDown = false
        var isErasureCoded = false
    }

    struct Catalog {
        var topologyID: String
        var rows: [VolumeID: Row] = [:]
        /// A server that refuses new volumes.
        var full: PeerAddress?
    }

    static let nodes = (1...3).map { PeerAddress(host: "server\($0)", port: 8080, grpcPort: 18080) }

    let store: VolumeStore
    let catalog: Mutex<Catalog>
    private let directory: TemporaryDirectory

    init(id: String) throws {
        directory = try TemporaryDirectory("model-cluster", inMemory: true)
        var configuration = StoreConfiguration(directories: [
            .init(path: directory.path, maxVolumes: 100)
        ])
        configuration.commitThreads = 1
        store = try VolumeStore(configuration, logger: .silent)
        catalog = Mutex(Catalog(topologyID: id))
    }

    deinit { store.close() }

    subscript(id: VolumeID) -> Row? { catalog.withLock { $0.rows[id] } }

    func change(_ id: VolumeID, _ body: (inout Row) -> Void) {
        catalog.withLock { catalog in
            guard var row = catalog.rows[id] else { return }
            body(&row)
            catalog.rows[id] = row
        }
    }

    /// The volumes that are not deleted, by id.
    var volumes: [Row] {
        catalog.withLock { $0.rows.values.filter { !$0.isDeleted } }.sorted {
            $0.info.id < $1.info.id
        }
    }

    func create(_ info: VolumeInfo) throws {
        _ = try store.create(
            info.id, collection: info.collection, replication: info.replication, ttl: info.ttl,
            diskType: "")
        let members = Array(ModelCluster.nodes.prefix(info.replication.copies))
        catalog.withLock { $0.rows[info.id] = Row(info: info, members: members) }
    }

    func delete(_ id: VolumeID) throws {
        try store.delete(id)
        change(id) {
            $0.isDeleted = true
            $0.isDown = false
            $0.members = []
        }
    }

    func volume(_ id: VolumeID) throws -> Volume {
        guard let volume = store.volume(id) else { throw NeedleError.noVolume(id) }
        return volume
    }

    /// Every file of a volume with all that a reader can see, by key.
    func content(of id: VolumeID) async throws -> Content {
        var entries: Content = []
        for try await entry in try volume(id).entries() { entries.append(entry) }
        return entries
    }
}
