import Model
import RPC
import Wire
import WireMessages

/// Which files one copy of a volume has, as its index tells.
struct CopyIndex: Sendable, Hashable {
    /// Bytes of an index that is compared; one of some millions of files.
    static let byteLimit = 128 << 20
    /// Bytes of a row: where the original counts offsets in 4 bytes, and in 5.
    static let widths = [16, 17]

    /// Files that can be read.
    private(set) var files: Set<NeedleKey> = []
    /// Files that were deleted.
    private(set) var deleted: Set<NeedleKey> = []

    /// Reads rows of the original's form, of which the last one of a file counts; `nil` when it is not clear how
    /// long they are.
    ///
    /// - Parameter info: The volume's `.vif`, which may say it.
    init?(rows: [UInt8], info: String) {
        let named = CopyIndex.widths.first { width in
            info.contains("\"bytesOffset\":\(width - 12)")
                || info.contains("\"bytesOffset\": \(width - 12)")
        }
        let fitting = CopyIndex.widths.filter { rows.count % $0 == 0 }
        guard let width = named ?? (fitting.count == 1 || rows.isEmpty ? fitting.first : nil),
            rows.count % width == 0
        else { return nil }
        func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
            bytes.reduce(0) { $0 << 8 | UInt64($1) }
        }
        for start in stride(from: 0, to: rows.count, by: width) {
            let key = number(rows[start..<start + 8])
            let size = rows[start + width - 4..<start + width]
            // A row without a place, or with a negative size, is that of a delete.
            let isThere = size.first ?? 0 < 0x80 && number(rows[start + 8..<start + width - 4]) > 0
            if isThere {
                files.insert(key)
                deleted.remove(key)
            } else {
                files.remove(key)
                deleted.insert(key)
            }
        }
    }
}

extension RemoteCalls {
    /// Files of two copies whose cookies are compared.
    private static let samples = 3
    /// How long one index may travel.
    private static let indexTimeout = Duration.seconds(120)

    /// How many files a copy of a volume has that none of the others has, or had before it was deleted there.
    ///
    /// What has the same number need not be the same file: two volumes may have one id. Then their cookies
    /// differ, which are random; so those of some files are looked at.
    static func countLoneFiles(
        of copy: DoubtfulCopy, _ channels: PeerChannels
    ) async throws(PeerError) -> Int {
        let (id, collection, server) = (copy.volume, copy.collection, copy.server)
        var lone = try await index(of: id, in: collection, on: server, channels).files
        let own = lone
        for other in copy.others {
            let index = try await index(of: id, in: collection, on: other, channels)
            let common = own.intersection(index.files)
            var isSame = !common.isEmpty
            for key in common.prefix(samples) where isSame {
                let one = try await cookie(of: key, id, on: server, channels)
                isSame = try await cookie(of: key, id, on: other, channels) == one
            }
            if isSame { lone.subtract(index.files.union(index.deleted)) }
        }
        return lone.count
    }

    private static func cookie(
        of key: NeedleKey, _ id: VolumeID, on server: PeerAddress, _ channels: PeerChannels
    ) async throws(PeerError) -> UInt32 {
        try await channels.call(
            server, timeout: indexTimeout, VolumeServerPb_VolumeServer.volumeNeedleStatus,
            .with {
                $0.volumeID = id
                $0.needleID = key
            }
        ).cookie
    }

    private static func index(
        of id: VolumeID, in collection: String, on server: PeerAddress, _ channels: PeerChannels
    ) async throws(PeerError) -> CopyIndex {
        let info = try await file(".vif", of: id, in: collection, on: server, channels)
        let rows = try await file(".idx", of: id, in: collection, on: server, channels)
        guard let index = CopyIndex(rows: rows, info: String(decoding: info, as: UTF8.self)) else {
            throw PeerError(.failed, "the index of volume \(id) on \(server) has an unknown format")
        }
        return index
    }

    private static func file(
        _ name: String, of id: VolumeID, in collection: String, on server: PeerAddress,
        _ channels: PeerChannels
    ) async throws(PeerError) -> [UInt8] {
        try await channels.call(server, timeout: indexTimeout) { client in
            let request = VolumeServerPb_CopyFileRequest.with {
                $0.volumeID = id
                $0.collection = collection
                $0.ext = name
                $0.compactionRevision = .max
                $0.stopOffset = UInt64(Int64.max)
            }
            return try await client.serverStreaming(
                VolumeServerPb_VolumeServer.copyFile, request
            ) { pieces in
                var bytes: [UInt8] = []
                for try await piece in pieces {
                    bytes += piece.fileContent
                    guard bytes.count <= CopyIndex.byteLimit else {
                        throw PeerError(.refused, "too many files to compare")
                    }
                }
                return bytes
            }
        }
    }
}
