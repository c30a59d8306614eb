internal import ClusterClient
internal import Model
internal import Needles
internal import RPC
internal import Wire
internal import WireMessages

/// Compares files of a backup with the members of a volume, and writes those that it may.
struct FileRestorer: Sendable {
    enum Outcome: Sendable, Hashable {
        case same, restored
        /// Left as the cluster has it.
        case missing, changed
        /// The backup has nothing to put back.
        case expired, damaged
        case failed(String)
    }

    /// How many files had each outcome.
    struct Tally {
        var counts: [Outcome: Int] = [:]
        /// The first few files that are not as in the backup.
        var examples: [Outcome: [String]] = [:]

        subscript(outcome: Outcome) -> Int { counts[outcome] ?? 0 }
    }

    /// Files that are worked on at a time, and that are listed at a time.
    private static let parallel = 32
    private static let page = 4096
    private static let examples = 10

    let channels: PeerChannels
    let volume: VerifiedVolume
    let members: [PeerAddress]
    let options: RestoreOptions

    /// Goes through all files; throws at the first page in which a server fails.
    func restoreAll() async throws -> Tally {
        let image = volume.image
        let bar = ProgressBar(
            "comparing volume \(volume.backup.volume)", total: image.fileCount,
            unit: .items("files"))
        defer { bar.finish() }
        var (tally, next) = (Tally(), NeedleKey?(0))
        while let first = next {
            let page = try image.keys(from: first, limit: FileRestorer.page)
            var failure: String?
            await OrderedWork.run(page.keys, parallel: FileRestorer.parallel) { key in
                await restore(key)
            } deliver: { id, outcome in
                bar.advance()
                if case .failed(let text) = outcome { return failure = failure ?? "\(id): \(text)" }
                tally.counts[outcome, default: 0] += 1
                if outcome != .same, tally[outcome] <= FileRestorer.examples {
                    tally.examples[outcome, default: []].append("\(id)")
                }
            }
            if let failure { throw CommandFailure(failure) }
            next = page.next
        }
        return tally
    }

    private func restore(_ key: NeedleKey) async -> (FileID, Outcome) {
        var id = FileID(volume: volume.backup.volume, key: key, cookie: 0)
        do {
            guard let file = try volume.image.file(key) else { return (id, .damaged) }
            id.cookie = file.needle?.cookie ?? 0
            let outcome = await restore(file)
            return (id, outcome)
        } catch {
            return (id, .failed("\(error)"))
        }
    }

    /// Restores one file; `prepare` runs before it is written.
    func restore(
        _ file: VolumeImage.File, prepare: () async throws -> Void = {}
    ) async -> Outcome {
        guard let needle = file.needle else { return .damaged }
        guard !file.isExpired else { return .expired }
        do {
            let differing = try await differences(from: needle)
            guard let node = differing.first?.node else { return .same }
            guard !file.isExpired else { return .expired }
            let isMissing = differing.allSatisfy { $0.found == .missing }
            // what the cluster has may be the very version that the backup has lost
            guard isMissing || !volume.mayBeOutdated(file) else { return .damaged }
            guard isMissing ? options.addsMissing : options.overwrites else {
                return isMissing ? .missing : .changed
            }
            // the key has been given to another file, which no flag gives up
            for case .there(let cookie, _, _) in differing.map(\.found)
            where cookie != needle.cookie {
                return .changed
            }
            try await prepare()
            guard try await send(file, to: node) else { return .changed }
            guard let other = try await differences(from: needle).first else { return .restored }
            return .failed("it was written, but \(other.node.http) does not return it")
        } catch {
            return .failed("\(error)")
        }
    }

    /// The members that do not have a file as it is here; each reads and verifies all of its data.
    private func differences(
        from needle: StoredNeedle
    ) async throws -> [(node: PeerAddress, found: FoundFile)] {
        let own = FoundFile.there(
            cookie: needle.cookie, checksum: needle.checksum,
            size: needle.length == 0 ? 0 : needle.recordSize)
        var differing: [(node: PeerAddress, found: FoundFile)] = []
        for node in members {
            let found = await ReplicaReader(address: node, channels: channels)
                .stat(needle.id, in: volume.backup.name).file
            if case .unreachable(let text) = found { throw CommandFailure(text) }
            if found != own { differing.append((node, found)) }
        }
        return differing
    }

    /// `false` if a client has written the file in the meantime.
    private func send(_ file: VolumeImage.File, to node: PeerAddress) async throws -> Bool {
        let head = VolumeServerPb_RestoreFileRequest.with {
            $0.volumeID = volume.backup.volume
            $0.version = UInt32(volume.image.version)
            $0.overwrites = options.overwrites
        }
        return try await !channels.call(node, timeout: VolumeImage.transferTimeout) { client in
            try await client.clientStreaming(VolumeServerPb_Restore.restoreFile) { requests in
                try await volume.image.send([file.range]) { bytes in
                    var piece = head
                    piece.record = bytes
                    try await requests.write(piece)
                }
            }
        }.exists
    }
}

extension VolumeImage {
    /// How long a file or a volume may travel.
    static let transferTimeout = Duration.seconds(24 * 3600)
    private static let pieceBytes = 1 << 20

    /// Whether it has a file that has not expired.
    func hasFiles() throws -> Bool {
        var next = NeedleKey?(0)
        while let first = next {
            let page = try keys(from: first, limit: 4096)
            if try page.keys.contains(where: { try file($0)?.isExpired == false }) { return true }
            next = page.next
        }
        return false
    }

    /// Hands ranges of the data file to `write`, piece by piece.
    func send(_ ranges: [Range<UInt64>], _ write: ([UInt8]) async throws -> Void) async throws {
        for range in ranges {
            for start in stride(from: range.lowerBound, to: range.upperBound, by: Self.pieceBytes) {
                try await write(
                    bytes(start..<min(start + UInt64(Self.pieceBytes), range.upperBound)))
            }
        }
    }
}
