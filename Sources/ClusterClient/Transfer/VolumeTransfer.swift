package import Model
package import Needles
package import RPC
internal import Wire
package import WireMessages

/// Where a ``VolumeTransfer`` puts what it fetches; every call blocks.
package protocol TransferTarget: Sendable {
    /// The source's data file has `length` bytes now.
    func grow(to length: UInt64) throws(NeedleError)
    func write(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError)
    func writeIndex(_ bytes: [UInt8], at offset: UInt64) throws(NeedleError)
    /// Takes another replica's record of a damaged file; `false` if it is damaged too, or another version.
    func replace(_ key: NeedleKey, with record: [UInt8]) throws(NeedleError) -> Bool
}

extension IncomingVolume: TransferTarget {}

/// Fetches the data file and the index of a volume from a server, for a new replica or a backup.
///
/// What fails at the source is thrown as a `PeerError`, and what fails here as it is.
package struct VolumeTransfer: Sendable {
    package typealias FileStatus = VolumeServerPb_ReadVolumeFileStatusResponse
    typealias Pb = VolumeServerPb_VolumeServer
    /// Runs work that blocks.
    package typealias Blocking =
        @Sendable (@escaping @Sendable () throws -> Void) async throws -> Void

    /// What has come of the source's data file.
    package struct Progress: Sendable {
        package let length: UInt64
        /// The source's status when its data file had that length.
        package let status: FileStatus

        package init(length: UInt64, status: FileStatus) {
            (self.length, self.status) = (length, status)
        }
    }

    /// What went wrong here, on its way through a call that blames everything on the source.
    private struct LocalFailure: Error {
        let cause: any Error
    }

    /// How often what a source appended meanwhile is fetched.
    package static let rounds = 8
    /// How long the data of one volume may travel.
    package static let timeout = Duration.seconds(24 * 3600)
    /// How long a server may take to report on a volume.
    package static let statusTimeout = Duration.seconds(10)

    let source: PeerAddress
    let channels: PeerChannels
    let target: any TransferTarget
    let blocking: Blocking
    /// 0 is no limit.
    package var bytesPerSecond = 0
    /// Bytes that the source may have appended during the last round.
    package var allowedLag: UInt64 = 0
    /// Is given the size of each piece.
    package var onProgress: @Sendable (Int) -> Void = { _ in }
    /// Whether more than that is allowed after the last round.
    package var mayLag = false
    /// Slows the first round only: a copy that is slower than clients never catches up.
    package var budget: MaintenanceBudget?
    /// The server to which the source is to replay the changes that it takes meanwhile.
    package var receiver = ""

    package init(
        from source: PeerAddress, _ channels: PeerChannels, to target: any TransferTarget,
        blocking: @escaping Blocking
    ) {
        self.source = source
        self.channels = channels
        self.target = target
        self.blocking = blocking
    }

    /// What a server says of the files of a volume.
    package static func status(
        of id: VolumeID, at server: PeerAddress, _ channels: PeerChannels
    ) async throws -> FileStatus {
        try await channels.call(
            server, timeout: statusTimeout, Pb.readVolumeFileStatus, .with { $0.volumeID = id })
    }

    /// Copies the data file from `start` on, then what was appended meanwhile, until little enough was.
    package func fetchData(_ first: FileStatus, from start: UInt64) async throws -> Progress {
        var (copied, status) = (start, first)
        for round in 1...VolumeTransfer.rounds {
            let end = status.datFileSize
            try await blocking { [target] in try target.grow(to: end) }
            var request = VolumeServerPb_CopyFileRequest(".dat", of: first)
            (request.startOffset, request.stopOffset, request.holder) = (copied, end, receiver)
            try await fetch(request) { [target] in try target.write($0, at: $1) }
            copied = end
            let next = try await self.status(after: first, copied: copied)
            let lag = next.datFileSize - copied
            if lag <= allowedLag || mayLag && round == VolumeTransfer.rounds {
                return Progress(length: copied, status: lag == 0 ? next : status)
            }
            status = next
        }
        throw refusal(
            "volume \(first.volumeID) changes faster than it is copied: "
                + "\(status.datFileSize - copied) bytes remain after \(VolumeTransfer.rounds) rounds; "
                + "mark it read only on the source and copy it again")
    }

    /// Copies the index, and more of the data file if the index may name it.
    /// - Returns: how much of the data file has come, and what to verify it by.
    package func fetchIndex(
        after data: Progress
    ) async throws -> (length: UInt64, origin: CopyOrigin) {
        var (length, status) = (data.length, data.status)
        var origin = CopyOrigin()
        origin.version = status.version
        let write: @Sendable ([UInt8], UInt64) throws -> Void = { [target] in
            try target.writeIndex($0, at: $1)
        }
        // SeaweedFS sends its log of rows up to the length that fits the data; we send nothing here
        var request = VolumeServerPb_CopyFileRequest(".idx", of: status)
        request.stopOffset = status.idxFileSize
        request.ignoreSourceFileNotFound = true
        if try await fetch(request, write) == 0, status.idxFileSize > 0 {
            origin.indexedLength = length
            try await fetch(.init(".idx", of: status), write)
            // its rows may name what was appended while they were read
            status = try await self.status(after: status, copied: length)
            if status.datFileSize > length {
                let more = try await fetchData(status, from: length)
                (length, status) = (more.length, more.status)
            }
        }
        if status.hasGapBytes {
            origin.gaps = .init(
                bytes: status.gapBytes, isReadOnly: status.isReadOnlyForGaps, end: status.gapEnd)
        }
        return (length, origin)
    }

    /// The source's status now; fails unless the bytes copied so far are still those of its data file.
    private func status(after earlier: FileStatus, copied: UInt64) async throws -> FileStatus {
        let id = earlier.volumeID
        let now = try await VolumeTransfer.status(of: id, at: source, channels)
        guard now.compactionRevision == earlier.compactionRevision, now.datFileSize >= copied else {
            throw refusal("volume \(id) was compacted while it was copied: copy it again")
        }
        return now
    }

    /// Writes the pieces that answer a request, as they come.
    /// - Returns: how many bytes came.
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
            // a source that does not know where to begin sends all of it again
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
    /// Asks for all of a file of a volume, unless that was compacted since `status`.
    package init(_ ext: String, of status: VolumeServerPb_ReadVolumeFileStatusResponse) {
        self.init()
        volumeID = status.volumeID
        collection = status.collection
        compactionRevision = status.compactionRevision
        self.ext = ext
        stopOffset = UInt64(Int64.max)
    }
}
