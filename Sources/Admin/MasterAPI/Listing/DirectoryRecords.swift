import Allocation
import Master
import Model
import Platform

extension Catalog {
    /// Returns the volumes that the catalog lists in each data directory of the server at `url`.
    ///
    /// A server whose directories are all missing or empty needs this to tell data loss from a
    /// first start.
    func directoryRecords(of url: String) -> [DirectoryRecord] {
        var records: [DirectoryID: DirectoryRecord] = [:]
        for row in directories.values where row.url == url && !row.path.isEmpty {
            var record = DirectoryRecord(
                id: row.name, time: row.lastSeen > 0 ? row.lastSeen : WallClock.seconds,
                path: row.path, volumes: [])
            record.server = url
            records[row.id] = record
        }
        guard !records.isEmpty else { return [] }
        forEachRow { row in
            guard row.stage == .adopting || row.stage == .established else { return }
            for replica in row.replicas where replica.role == .member || replica.role == .excluded {
                records[replica.directory]?.volumes.append(
                    DirectoryRecord.Volume(
                        id: row.id, collection: row.collection, replicas: row.replication.copies,
                        ttlSeconds: row.ttl.isNone ? 0 : row.ttl.seconds))
            }
        }
        return records.values.sorted { ($0.path, $0.time, $0.id) < ($1.path, $1.time, $1.id) }
    }
}
