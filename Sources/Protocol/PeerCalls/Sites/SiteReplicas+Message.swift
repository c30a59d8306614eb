import Model
package import ReplicaControl
package import WireMessages

// Converts the mirror's calls to volume servers to and from their gRPC messages.

extension Duration {
    /// The whole microseconds, as messages carry them.
    var micros: Int64 {
        components.seconds &* 1_000_000 &+ components.attoseconds / 1_000_000_000_000
    }
}

extension StepError {
    /// Returns a decoded field, or throws if this release does not know its value.
    ///
    /// A default would be a guess, which could destroy a file.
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
        log = cursor.log
        sequence = cursor.sequence
    }

    /// Encodes everything of a page but its entries, which the enclosing message carries.
    init<Entry>(_ page: ChangePage<Entry>) {
        self.init(page.cursor)
        removed = page.removed
        isCut = page.hasMore
    }

    package var decoded: ChangeCursor { ChangeCursor(log: log, sequence: sequence) }

    /// Decodes a page, given the entries of the enclosing message.
    func page<Entry>(of entries: [Entry]) -> ChangePage<Entry> {
        var page = ChangePage<Entry>()
        page.cursor = decoded
        page.entries = entries
        page.removed = removed
        page.hasMore = isCut
        return page
    }
}

extension VolumeServerPb_ListChangesResponse {
    package init(_ changes: ServerChanges) {
        self.init()
        site = changes.site.words
        cursor = .init(changes.replicas)
        replicas = changes.replicas.entries.map { entry in
            var message = Replica()
            message.volumeID = entry.volume
            message.directory = entry.directory.bits
            message.openID = entry.openID
            message.epoch = entry.epoch
            message.phase = UInt32(entry.phase.rawValue)
            message.isCurrent = entry.isCurrent
            message.isBusy = entry.isBusy
            message.expires = entry.hasTTL
            message.damagedFiles = entry.damagedFiles
            if let digest = entry.digest {
                message.sum = digest.sum
                message.files = digest.files
            }
            message.file = entry.end.file
            message.offset = entry.end.offset
            message.liveBytes = entry.liveBytes
            message.maxKey = entry.maxKey
            message.isMarkedReadOnly = entry.isMarkedReadOnly
            message.liveFiles = entry.liveFiles
            message.lastWrite = entry.lastWrite
            return message
        }
    }

    package func decoded() throws(StepError) -> ServerChanges {
        // A missing key would read as 0, and a promoted site could then assign keys that are in use.
        guard replicas.allSatisfy(\.hasMaxKey) else {
            throw StepError(.refused, "the server runs a release that is too old: upgrade its site")
        }
        let entries = replicas.map { message in
            var entry = ReplicaEntry(
                volume: message.volumeID, directory: DirectoryID(bits: message.directory),
                openID: message.openID)
            entry.epoch = message.epoch
            entry.phase = ReplicaPhase(message: message.phase) ?? .inactive
            entry.isCurrent = message.isCurrent
            entry.isBusy = message.isBusy
            entry.hasTTL = message.expires
            entry.damagedFiles = message.damagedFiles
            if message.hasSum {
                entry.digest = ReplicaDigest(sum: message.sum, files: message.files)
            }
            entry.end = DataPosition(file: message.file, offset: message.offset)
            entry.liveBytes = message.liveBytes
            entry.maxKey = message.maxKey
            entry.isMarkedReadOnly = message.isMarkedReadOnly
            entry.liveFiles = message.liveFiles
            entry.lastWrite = message.lastWrite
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
        volumeID = request.volume
        openID = request.openID
        generation = request.generation
        transfer = request.transfer
        offset = request.offset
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
        request.transfer = transfer
        request.offset = offset
        return request
    }
}

extension VolumeServerPb_CopyFilesResponse {
    package init(_ failure: StepError) {
        self.init()
        errorKind = UInt32(failure.kind.rawValue)
        error = failure.description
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
