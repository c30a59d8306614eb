package import BucketMessages
import Buckets
package import Bytes
import ClusterClient
import Model
import Needles

/// Provides the objects of an export; every call blocks.
package protocol ObjectSupply {
    /// Visits the objects until `body` returns `false`, and returns a message if some may be missing.
    func forEachObject(_ body: (NameRecord) throws -> Bool) throws -> String?
    /// Passes an object's bytes to `consume`, in pieces.
    func read(_ record: NameRecord, _ consume: (ByteBuffer) throws -> Void) throws
}

/// The objects in data directories or in a backup directory.
package struct DirectoryObjects: ObjectSupply {
    private let objects: ObjectSelection
    private let names: ReadOnlyVolume
    private let data: SavedData

    /// Opens the names among `volumes`, which must come before any data, as in a backup.
    package init(_ objects: ObjectSelection, in source: any ExportSource) throws {
        let volumes = source.volumes
        let found = volumes.indices.filter {
            volumes[$0].collection == objects.bucket.namesCollection
        }
        guard found.count <= 1 else {
            throw ClientFailure(
                "-dir has several buckets \(objects.bucket), with their names in the volumes "
                    + "\(found.map { volumes[$0].id }.listed()), of which the last is the newest: "
                    + "leave out the disks of the others, or use -master")
        }
        guard found.count == 1 else {
            throw ClientFailure(
                "expected one volume with the names of bucket \(objects.bucket), found \(found.count): "
                    + "give -dir all disks with \(objects.bucket.namesCollection)_*.dat and "
                    + "\(objects.bucket.dataCollection)_*.dat, or use -master"
            )
        }
        self.objects = objects
        names = try OpenReplicas(source.replicas(found[0])).primary
        data = SavedData { id in
            let name = VolumeName(collection: objects.bucket.dataCollection, id: id)
            let replicas = try volumes.indices.filter { volumes[$0] == name }.flatMap(
                source.replicas)
            guard !replicas.isEmpty else {
                throw ClientFailure(
                    "volume \(id) is not in -dir, or is encoded or tiered: name all disks, or use -master or a backup"
                )
            }
            return try ChunkReplicas(replicas)
        }
    }

    package func forEachObject(_ body: (NameRecord) throws -> Bool) throws -> String? {
        let saved = SavedNames(names)
        let found = try saved.objects { objects.contains($0.name) }
        for key in found.keys {
            guard try body(saved.record(key)) else { break }
        }
        guard found.damaged > 0 || names.hasUnknownLoss || names.hasDoubtfulKeys else { return nil }
        return
            "volume \(names.id), with the names, is damaged, so objects may be missing or outdated"
    }

    package func read(_ record: NameRecord, _ consume: (ByteBuffer) throws -> Void) throws {
        try ObjectReader.read(record, from: data.chunk, consume)
    }
}

/// The objects of a running cluster, each as it is when its turn comes.
package struct ClusterObjects: ObjectSupply {
    /// The number of bytes that are fetched at a time.
    private static let pieceBytes: UInt64 = 8 << 20

    private let objects: ObjectSelection
    private let access: any BucketAccess

    /// Throws if the cluster lacks the bucket.
    package init(_ objects: ObjectSelection, _ access: any BucketAccess) throws {
        self.objects = objects
        self.access = access
        _ = try run { try await BucketLife($0).creationTime() }
    }

    private func run<Value: Sendable>(
        _ body: @escaping @Sendable (BucketHandle) async throws -> Value
    )
        throws -> Value
    {
        try Work.run { () async throws(ClientFailure) in
            try await ClientFailure.catching { try await access.perform(in: objects.bucket, body) }
        }
    }

    package func forEachObject(_ body: (NameRecord) throws -> Bool) throws -> String? {
        var query = ListQuery()
        query.prefix = objects.prefix
        while true {
            let page = try run { [query] in try await $0.list(query) }
            for name in page.names.map(\.name) where objects.contains(name) {
                guard let record = try run({ try await BucketObject(name, in: $0).find() }) else {
                    continue
                }
                guard try body(record) else { return nil }
            }
            guard page.isTruncated, !objects.isExact, let last = page.names.last else { return nil }
            query.after = last.name
        }
    }

    package func read(_ record: NameRecord, _ consume: (ByteBuffer) throws -> Void) throws {
        for start in stride(from: 0, to: record.contentSize, by: Int(Self.pieceBytes)) {
            let range = start..<min(start + Self.pieceBytes, record.contentSize)
            try consume(
                run { try await ObjectReader(range, of: record, in: $0).read(range.count) })
        }
    }
}
