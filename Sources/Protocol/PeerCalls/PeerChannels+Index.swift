package import Model
import RPC
package import ReplicaControl
import WireMessages

extension PeerChannels {
    /// Streams the `.idx` entries of a replica on any weed or SeaweedFS server to `body`.
    ///
    /// A later entry for a key supersedes earlier ones. `timeout` limits the transfer.
    package func readIndex(
        of volume: VolumeName, on server: PeerAddress, timeout: Duration?,
        _ body: (IndexRow) throws -> Void
    ) async throws(PeerError) {
        let status = try await call(
            server, timeout: timeout ?? .seconds(60),
            VolumeServerPb_VolumeServer.readVolumeFileStatus, .with { $0.volumeID = volume.id })
        let request = VolumeServerPb_CopyFileRequest.with {
            $0.volumeID = volume.id
            $0.collection = volume.collection
            $0.ext = ".idx"
            $0.compactionRevision = .max
            $0.stopOffset = UInt64(Int64.max)
        }
        try await stream(server, timeout: timeout) { client in
            try await client.serverStreaming(VolumeServerPb_VolumeServer.copyFile, request) {
                var rows = IndexRowStream(
                    indexBytes: status.idxFileSize, dataBytes: status.datFileSize,
                    offsetBytes: status.volumeInfo.bytesOffset)
                for try await piece in $0 { try rows.take(piece.fileContent, body) }
                try rows.take([], isLast: true, body)
            }
        }
    }
}

/// Splits a streamed `.idx` file into entries, inferring whether they are 16 or 17 bytes wide.
struct IndexRowStream {
    /// The number of bytes sampled to infer the width.
    private static let sample = 17 * 256

    /// The widths that are still possible, the likelier one first.
    private var widths: [Int]
    private let dataBytes: UInt64
    private var rest: [UInt8] = []

    /// Creates a parser from the sizes of the `.idx` and `.dat` files and the reported offset
    /// width.
    init(indexBytes: UInt64, dataBytes: UInt64, offsetBytes: UInt32) {
        let likely = offsetBytes == 5 ? [17, 16] : [16, 17]
        let dividing = likely.filter { indexBytes % UInt64($0) == 0 }
        widths = dividing.isEmpty ? likely : dividing
        self.dataBytes = dataBytes
    }

    /// Appends `bytes`, and passes each complete entry to `body`.
    ///
    /// Entries are held back until enough have arrived to infer their width, or `isLast` marks the
    /// end of the file.
    mutating func take(
        _ bytes: [UInt8], isLast: Bool = false, _ body: (IndexRow) throws -> Void
    ) rethrows {
        rest += bytes
        if widths.count > 1 {
            guard isLast || rest.count >= IndexRowStream.sample else { return }
            widths = [misfits(widths[1]) < misfits(widths[0]) ? widths[1] : widths[0]]
        }
        var start = 0
        while let row = row(at: start, width: widths[0]) {
            try body(row)
            start += widths[0]
        }
        rest.removeFirst(start)
    }

    /// Returns how many sampled entries, if read with this width, point past the end of the data
    /// file.
    private func misfits(_ width: Int) -> Int {
        stride(from: 0, to: min(rest.count, IndexRowStream.sample), by: width).count { start in
            guard let row = row(at: start, width: width) else { return false }
            return row.offset + UInt64(row.size.magnitude) > dataBytes
        }
    }

    private func row(at start: Int, width: Int) -> IndexRow? {
        unsafe IndexRow(rest.span.bytes, at: start, width: width)
    }
}
