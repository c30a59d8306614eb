internal import Model
package import ReplicaControl
package import WireMessages

extension Duration {
    /// The whole microseconds, as messages carry them.
    var micros: Int64 {
        components.seconds &* 1_000_000 &+ components.attoseconds / 1_000_000_000_000
    }
}

extension StepError {
    /// Returns a decoded field, or throws, because a guess could destroy a file.
    static func known<Value>(_ value: Value?, _ field: String) throws(StepError) -> Value {
        guard let value else {
            throw StepError(
                .refused, "a message has an unknown \(field): run the same release on both sites")
        }
        return value
    }
}

extension VolumeServerPb_ChangeCursor {
    package init(_ cursor: ChangeCursor) {
        self.init()
        (log, sequence) = (cursor.log, cursor.sequence)
    }

    init<Entry>(_ page: ChangePage<Entry>) {
        self.init(page.cursor)
        (removed, isCut) = (page.removed, page.hasMore)
    }

    package var decoded: ChangeCursor { ChangeCursor(log: log, sequence: sequence) }

    func page<Entry>(of entries: [Entry]) -> ChangePage<Entry> {
        var page = ChangePage<Entry>()
        (page.cursor, page.entries, page.removed, page.hasMore) = (decoded, entries, removed, isCut)
        return page
    }
}

extension VolumeServerPb_ListChangesResponse {
    package init(_ changes: ServerChanges) {
        self.init()
        (site, cursor) = (changes.site.words, .init(changes.replicas))
        replicas = changes.replicas.entries.map { entry in
            var message = Replica()
            (message.volumeID, message.directory) = (entry.volume, entry.directory.bits)
            (message.openID, message.epoch) = (entry.openID, entry.epoch)
            message.phase = UInt32(entry.phase.rawValue)
            (message.isCurrent, message.isBusy) = (entry.isCurrent, entry.isBusy)
            (message.expires, message.damagedFiles) = (entry.hasTTL, entry.damagedFiles)
            if let digest = entry.digest {
                (message.sum, message.files) = (digest.sum, digest.files)
            }
            (message.file, message.offset) = (entry.end.file, entry.end.offset)
            message.liveBytes = entry.liveBytes
            if let key = entry.maxKey { message.maxKey = key }
            message.isMarkedReadOnly = entry.isMarkedReadOnly
            message.liveFiles = entry.liveFiles
            if let second = entry.lastWrite { message.lastWrite = second }
            return message
        }
    }

    package func decoded() throws(StepError) -> ServerChanges {
        let entries = replicas.map { message in
            var entry = ReplicaEntry(
                volume: message.volumeID, directory: DirectoryID(bits: message.directory),
                openID: message.openID)
            (entry.epoch, entry.phase) = (
                message.epoch, ReplicaPhase(message: message.phase) ?? .inactive
            )
            (entry.isCurrent, entry.isBusy) = (message.isCurrent, message.isBusy)
            (entry.hasTTL, entry.damagedFiles) = (message.expires, message.damagedFiles)
            if message.hasSum {
                entry.digest = ReplicaDigest(sum: message.sum, files: message.files)
            }
            entry.end = DataPosition(file: message.file, offset: message.offset)
            entry.liveBytes = message.liveBytes
            entry.maxKey = message.hasMaxKey ? message.maxKey : nil
            entry.isMarkedReadOnly = message.isMarkedReadOnly
            entry.liveFiles = message.liveFiles
            if message.hasLastWrite { entry.lastWrite = message.lastWrite }
            return entry
        }
        var changes = ServerChanges()
        changes.site = try StepError.known(SiteState(words: site), "role")
        changes.replicas = cursor.page(of: entries)
        return changes
    }
}

extension VolumeServerPb_CopyFilesRequest {
    package init(_ request: CopyRequest) {
        self.init()
        (volumeID, openID, generation) = (request.volume, request.openID, request.generation)
        (transfer, offset) = (request.transfer, request.offset)
        pieces = request.files.map { .init($0.piece) }
        expected = request.files.map(\.expected)
    }

    package func decoded() throws(StepError) -> CopyRequest {
        guard pieces.count == expected.count else {
            throw StepError(
                .refused, "volume \(volumeID): each piece needs an expected fingerprint")
        }
        let files = try zip(pieces, expected).map { piece, expected throws(StepError) in
            CopyRequest.File(
                try StepError.known(piece.decoded, "record condition"), expecting: expected)
        }
        var request = CopyRequest(
            volume: volumeID, openID: openID, generation: generation, files: files)
        (request.transfer, request.offset) = (transfer, offset)
        return request
    }
}

extension VolumeServerPb_CopyFilesResponse {
    package init(_ failure: StepError) {
        self.init()
        (errorKind, error) = (UInt32(failure.kind.rawValue), failure.description)
    }

    package init(_ results: [CopyRequest.Outcome]) {
        self.init()
        outcomes = results.map { result in
            .with {
                if case .applied(let fingerprint) = result { $0.fingerprint = fingerprint }
                $0.isPartial = result == .partial
            }
        }
    }

    package func decoded() throws(StepError) -> [CopyRequest.Outcome] {
        guard !hasErrorKind else {
            throw StepError(StepError.Kind(message: errorKind) ?? .failed, error)
        }
        return outcomes.map {
            $0.hasFingerprint ? .applied($0.fingerprint) : $0.isPartial ? .partial : .changed
        }
    }
}
