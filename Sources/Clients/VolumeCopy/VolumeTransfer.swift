import ClusterClient
package import Model
package import Needles
package import PeerCalls
import RPC
import ReplicaControl
package import WireMessages

/// The destination of a ``VolumeTransfer``; every call blocks.
package protocol TransferTarget: Sendable {
    /// Notifies the target that the source's data file now has `length` bytes.
    func grow(to length: UInt64) throws(NeedleError)
    func write(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError)
    func writeIndex(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError)
    /// Replaces a damaged file with another replica's record.
    ///
    /// Returns `false` if that record is also damaged, or is a different version.
    func replace(_ key: NeedleKey, with record: [UInt8]) throws(NeedleError) -> Bool
}

extension IncomingVolume: TransferTarget {}

/// Fetches the data file and the index of a volume from a server, for a new replica or a backup.
///
/// Failed calls to the source server throw `PeerError`. Local errors are rethrown unchanged.
package struct VolumeTransfer: Sendable {
    package typealias FileStatus = VolumeServerPb_ReadVolumeFileStatusResponse
    typealias Pb = VolumeServerPb_VolumeServer
    /// A function that runs disk I/O on a thread that is allowed to block.
    package typealias Blocking =
        @Sendable (@escaping @Sendable () throws -> Void) async throws -> Void

    /// How much of the source's data file has been copied.
    package struct Progress: Sendable {
        package let length: UInt64
        /// The source's status when its data file had that length.
        package let status: FileStatus

        package init(length: UInt64, status: FileStatus) {
            self.length = length
            self.status = status
        }
    }

    /// Wraps a local error, so that the RPC layer does not report it as an error of the source.
    private struct LocalFailure: Error {
        let cause: any Error
    }

    /// The maximum number of rounds; each round copies the data appended during the previous one.
    package static let rounds = 8
    /// The timeout for streaming one file of a volume.
    package static let timeout = Duration.seconds(24 * 3600)
    /// How long a server may take to report on a volume.
    package static let statusTimeout = Duration.seconds(10)

    let source: PeerAddress
    let channels: PeerChannels
    let target: any TransferTarget
    let blocking: Blocking
    /// The transfer rate limit, or 0 for none.
    package var bytesPerSecond = 0
    /// The number of bytes by which the finished copy may lag behind the source.
    package var allowedLag: UInt64 = 0
    /// Called with the size of each piece received.
    package var onProgress: @Sendable (Int) -> Void = { _ in }
    /// Whether to succeed even if the lag exceeds ``allowedLag`` after the last round.
    package var mayLag = false
    /// The rate limit shared with other maintenance work.
    ///
    /// It applies only while a file is fetched from its beginning. Throttled catch-up rounds might
    /// never overtake new writes.
    package var budget: MaintenanceBudget?
    /// The destination server, to which the source should replay changes made during the transfer.
    package var receiver = ""
    /// Whether files that lack shards arrive damaged, instead of failing the transfer.
    package var acceptsLoss = false

    package init(
        from source: PeerAddress, _ channels: PeerChannels, to target: any TransferTarget,
        blocking: @escaping Blocking
    ) {
        self.source = source
        self.channels = channels
        self.target = target
        self.blocking = blocking
    }

    /// Fetches the status of a volume's data and index files from `server`.
    ///
    /// With `acceptsThin`, a transfer that begins with this status copies a thin replica as it is.
    package static func status(
        of id: VolumeID, at server: PeerAddress, _ channels: PeerChannels, acceptsThin: Bool = false
    ) async throws -> FileStatus {
        try await channels.call(
            server, timeout: statusTimeout, Pb.readVolumeFileStatus,
            .with {
                $0.volumeID = id
                $0.acceptsThin = acceptsThin
            })
    }

    /// Copies the data file from `start`, in rounds, until the lag is within ``allowedLag``.
    ///
    /// `first` is the source's status before the first round.
    package func fetchData(_ first: FileStatus, from start: UInt64) async throws -> Progress {
        var copied = start
        var status = first
        for round in 1...VolumeTransfer.rounds {
            let end = status.datFileSize
            try await blocking { [target] in try target.grow(to: end) }
            var request = VolumeServerPb_CopyFileRequest(".dat", of: first)
            request.startOffset = copied
            request.stopOffset = end
            request.holder = receiver
            request.acceptsLoss = acceptsLoss
            try await fetch(request) { [target] in try target.write($0, at: $1) }
            copied = end
            let next = try await self.status(after: first, copied: copied)
            let lag = next.datFileSize - copied
            if lag <= allowedLag || (mayLag && round == VolumeTransfer.rounds) {
                return Progress(length: copied, status: lag == 0 ? next : status)
            }
            status = next
        }
        throw refusal(
            "volume \(first.volumeID) changes faster than it is copied: "
                + "\(status.datFileSize - copied) bytes remain after \(VolumeTransfer.rounds) rounds; "
                + "mark it read only on the source and copy it again")
    }

    /// Copies the index, and any newer data that the index may refer to.
    ///
    /// - Returns: The copied length of the data file, and the information needed to verify it.
    package func fetchIndex(
        after data: Progress
    ) async throws -> (length: UInt64, origin: CopyOrigin) {
        var length = data.length
        var status = data.status
        var origin = CopyOrigin()
        origin.version = status.version
        let write: @Sendable ([UInt8], UInt64) throws -> Void = { [target] in
            try target.writeIndex($0, at: $1)
        }
        // SeaweedFS sends the prefix of its index that matches the copied data. A weed server sends
        // nothing for this request, and is then asked for its whole index.
        var request = VolumeServerPb_CopyFileRequest(".idx", of: status)
        request.stopOffset = status.idxFileSize
        request.ignoreSourceFileNotFound = true
        if try await fetch(request, write) == 0, status.idxFileSize > 0 {
            origin.indexedLength = status.hasPlainSize ? status.plainSize : length
            try await fetch(.init(".idx", of: status), write)
            // The index may refer to records that were appended while it was being read.
            status = try await self.status(after: status, copied: length)
            if status.datFileSize > length {
                let more = try await fetchData(status, from: length)
                length = more.length
                status = more.status
            }
        }
        origin.lastWrite = status.datFileTimestampSeconds
        if status.hasGapBytes {
            origin.gaps = .init(
                bytes: status.gapBytes, isReadOnly: status.isReadOnlyForGaps, end: status.gapEnd)
        }
        return (length, origin)
    }

    /// Fetches the source's status, and throws if a compaction has invalidated the copied bytes.
    private func status(after earlier: FileStatus, copied: UInt64) async throws -> FileStatus {
        let id = earlier.volumeID
        let now = try await VolumeTransfer.status(
            of: id, at: source, channels, acceptsThin: earlier.hasPlainSize)
        guard now.compactionRevision == earlier.compactionRevision, now.datFileSize >= copied else {
            throw refusal("volume \(id) was compacted while it was copied: copy it again")
        }
        return now
    }

    /// Streams a file from the source to `write`, and returns the number of bytes received.
    @discardableResult
    private func fetch(
        _ request: VolumeServerPb_CopyFileRequest,
        _ write: @escaping @Sendable ([UInt8], UInt64) throws -> Void
    ) async throws -> UInt64 {
        try await channels.stream(source, timeout: VolumeTransfer.timeout) {
            client -> Result<UInt64, any Error> in
            do {
                return .success(
                    try await client.serverStreaming(Pb.copyFile, request) {
                        try await take($0, write)
                    })
            } catch let failure as LocalFailure {
                return .failure(failure.cause)
            }
        }.get()
    }

    private func take(
        _ pieces: RPCAsyncSequence<VolumeServerPb_CopyFileResponse>,
        _ write: @escaping @Sendable ([UInt8], UInt64) throws -> Void
    ) async throws -> UInt64 {
        var written: UInt64 = 0
        var pacer: Pacer?
        for try await piece in pieces where !piece.fileContent.isEmpty {
            let bytes = piece.fileContent
            // A source that does not support `startOffset` sends the file from the beginning.
            let start = written + min(piece.startOffset, .max - written)
            if written == 0 {
                pacer = Pacer(start == 0 ? budget : nil, bytesPerSecond: bytesPerSecond)
            }
            do {
                try await blocking { try write(bytes, start) }
            } catch {
                throw LocalFailure(cause: error)
            }
            written += UInt64(bytes.count)
            onProgress(bytes.count)
            let pause = pacer?.pause(after: bytes.count) ?? .zero
            if pause > .zero { try await Task.sleep(for: pause) }
        }
        return written
    }

    private func refusal(_ message: String) -> RPCError {
        RPCError(code: .failedPrecondition, message: message)
    }
}

extension VolumeServerPb_CopyFileRequest {
    /// Creates a request for a whole file, which fails if the volume was compacted since `status`.
    package init(_ ext: String, of status: VolumeServerPb_ReadVolumeFileStatusResponse) {
        self.init()
        volumeID = status.volumeID
        collection = status.collection
        compactionRevision = status.compactionRevision
        acceptsThin = status.hasPlainSize
        self.ext = ext
        stopOffset = UInt64(Int64.max)
    }
}
