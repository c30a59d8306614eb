package import BucketStorage
package import HTTPServer
package import Model
package import Needles
package import Replication

/// A write or delete of one file, with its complete body; the input of the ``WritePath``.
package struct Mutation: Sendable {
    package enum Kind: Sendable {
        case put(NeedleContent)
        case delete
        /// Changes nothing, and succeeds only if every member could take a delete now.
        case check
    }

    /// The sender of a change, which determines how the change is replicated.
    package enum Origin: Sendable {
        /// A client, whose request was forwarded `hops` times; this server replicates the change.
        case client(hops: Int)
        /// A server that replicates the change in compatibility mode; see ``ChangeVersions``.
        case replica(version: UInt64?)
        /// An admin tool that writes only to the local replica, which need not be a member.
        case tool
        /// Another member of the volume, which replicates the change with this epoch and version.
        case member(ChangeStamp)
        /// A mirror process; this server replicates the change, but never forwards it.
        case mirror
        /// An S3 gateway; this server replicates the change, but never forwards it.
        case gateway(BucketChange)
    }

    package typealias Outcome = ChangeOutcome<ChangeReceipt>

    /// The header that carries ``isRepeated`` when a change is forwarded.
    static let repeatedHeader: StaticString = "x-change-repeated"
    /// The header that carries ``keepsChunks`` when a change is forwarded.
    static let keepsChunksHeader: StaticString = "x-change-keeps-chunks"
    /// The header that carries ``replacesDamage`` when a put is forwarded.
    static let replacesDamageHeader: StaticString = "x-change-replaces-damage"
    /// The header that carries ``appendedAt``.
    static let appendedHeader: StaticString = "x-change-appended"

    let id: FileID
    package var kind: Kind
    package var origin = Origin.client(hops: 0)
    /// Detects whether the waiting client has given up; if `nil`, the change is never abandoned.
    package var client: ChangeClient?
    /// The preconditions on the existing file, such as `If-Match`.
    package var conditions: ConditionalRequest?
    /// Whether a put replaces a damaged file, or one with its own content, in spite of ``conditions``.
    private(set) var replacesDamage = false
    package var forcesSync = false
    /// Whether a backup brings back a file that no gateway would write again.
    package var repairsBucket = false
    /// The file's original append time, in Unix nanoseconds.
    ///
    /// Hint replay and mirrors set it, so that a copy does not extend the life of a file with a TTL.
    var appendedAt: UInt64?
    /// Whether an earlier attempt through another server may have taken effect.
    var isRepeated = false
    /// Whether deleting or overwriting a chunk manifest (a large file's chunk list) leaves the chunks in place.
    ///
    /// Only a client's own request takes them along, and no restore or copy. A forwarded change
    /// carries this setting to the next server.
    package private(set) var keepsChunks = true
    /// The name and content type as the client sent them, even if they are too long to store.
    var sentName: String?
    var sentMime: String?
    /// The change as it is applied, if it comes from the other site of a mirror.
    private(set) var copy: FileCopy?

    package init(_ kind: Kind, _ id: FileID) {
        self.id = id
        self.kind = kind
    }

    /// Creates a client's own change, which takes the chunks of a replaced manifest along.
    package init(_ kind: Kind, _ id: FileID, of client: ChangeClient?) {
        self.init(kind, id)
        self.client = client
        keepsChunks = false
    }

    init(_ copy: FileCopy, in volume: VolumeID) {
        if case .write(let key, let cookie, let content, let time) = copy.change {
            self.init(.put(content), FileID(volume: volume, key: key, cookie: cookie))
            appendedAt = time
        } else {
            self.init(.delete, FileID(volume: volume, key: copy.change.key, cookie: 0))
        }
        origin = .mirror
        self.copy = copy
    }

    init(_ change: BucketChange) {
        self.init(change.content.map { .put($0) } ?? .delete, change.id)
        origin = .gateway(change)
    }

    /// Marks the change as one that another member has sent with this stamp.
    mutating func receive(with stamp: ChangeStamp) {
        origin = .member(stamp)
        guard let generation = stamp.generation else { return }
        switch kind {
        case .put(let content):
            copy = FileCopy(
                .write(id.key, cookie: id.cookie, content: content, appendTime: appendedAt ?? 0),
                generation: generation)
        case .delete: copy = FileCopy(.delete(id.key), generation: generation)
        case .check: break
        }
    }

    /// Creates a change from the request of a client, or of a replica in compatibility mode.
    package init(_ kind: Kind, _ id: FileID, _ request: HTTPRequest, _ query: Query?) {
        self.init(kind, id)
        guard query?.isForOneReplica != true else {
            origin = .replica(version: ChangeVersions.version(of: request))
            appendedAt = request.withHeader(Mutation.appendedHeader, MemberMessage.number)
            return
        }
        conditions = ConditionalRequest.forMutation(request)
        keepsChunks = request.hasHeader(Mutation.keepsChunksHeader)
        guard let query else { return }
        origin = .client(hops: Forwarding.hops(in: query))
        isRepeated = request.hasHeader(Mutation.repeatedHeader)
        replacesDamage = conditions != nil && request.hasHeader(Mutation.replacesDamageHeader)
    }

    /// Restricts a put to the repair of a damaged file, so that it undoes no client's change.
    ///
    /// The coordinator's own copy may be intact, so the put's own content passes too.
    package mutating func restrictToDamage(orAbsence addsMissing: Bool) {
        guard case .put(let content) = kind else { return }
        replacesDamage = true
        conditions = ConditionalRequest()
        if addsMissing {
            conditions?.ifNoneMatch = "*"
        } else {
            let checksum = content.checksum ?? content.body.checksum
            conditions?.ifMatch = "\"\(PreparedUpload.eTag(checksum))\""
        }
    }

    var isPut: Bool { if case .put = kind { true } else { false } }

    var isFromClient: Bool { if case .client = origin { true } else { false } }

    /// Whether the client has given up, so that the change must not be started, retried or
    /// forwarded.
    var isAbandoned: Bool {
        switch origin {
        case .client, .gateway: client?.hasGivenUp == true
        case .replica, .tool, .member, .mirror: false
        }
    }

    /// Whether the change may touch the files of a bucket, whose names only gateways keep in step.
    var mayChangeBucket: Bool {
        switch (origin, kind) {
        case (.gateway, _), (.member, _), (.mirror, _), (_, .check): true
        case (.client, _), (.replica, _), (.tool, _): repairsBucket
        }
    }

    /// The number of servers that have forwarded the change.
    var hops: Int { if case .client(let hops) = origin { hops } else { 0 } }

    /// Sets the checksum and modification time of a put, so that all replicas store the same
    /// values.
    mutating func prepareForReplication(at seconds: UInt64) {
        guard case .put(var content) = kind else { return }
        content.checksum = content.checksum ?? content.body.checksum
        content.lastModified = content.lastModified ?? seconds
        kind = .put(content)
    }

    /// Applies the change to one replica; deleting a missing file succeeds.
    ///
    /// `isRepeated` marks a retry, in which a put passes its preconditions if the same content is
    /// already stored. `completion` is called once, on any thread.
    func apply(
        to volume: Volume, isRepeated: Bool = false,
        _ completion: @escaping @Sendable (Result<ChangeReceipt, NeedleError>) -> Void
    ) {
        if case .gateway(let change) = origin { return change.apply(to: volume, completion) }
        if let copy { return copy.apply(to: volume, isRepeated: isRepeated, completion) }
        switch kind {
        case .put(let content) where replacesDamage:
            volume.write(
                id.key, cookie: id.cookie, content,
                overDamageOr: condition(of: content, isRepeated: true)
            ) { completion($0.map { ChangeReceipt(checksum: $0.checksum) }) }
        case .put(var content):
            content.reportsManifest = !keepsChunks
            volume.write(
                id.key, cookie: id.cookie, content, forceSync: forcesSync,
                condition: condition(of: content, isRepeated: isRepeated || self.isRepeated)
            ) { completion($0.map { ChangeReceipt(checksum: $0.checksum, replaced: $0.replaced) }) }
        case .delete:
            volume.delete(id.key, cookie: id.cookie, condition: conditions?.allowChange) { result in
                if case .failure(.notFound) = result {
                    return completion(.success(ChangeReceipt()))
                }
                completion(result.map { ChangeReceipt(deletedSize: UInt64($0)) })
            }
        case .check:
            let refusal = volume.monitor?.stall.map { NeedleError.io($0) } ?? volume.refusal()
            completion(refusal.map { .failure($0) } ?? .success(ChangeReceipt()))
        }
    }

    /// Returns the precondition of a put; a retry also accepts the content that an earlier attempt
    /// stored.
    private func condition(of content: NeedleContent, isRepeated: Bool) -> NeedleCondition? {
        guard let conditions else { return nil }
        guard isRepeated else { return conditions.allowChange }
        let checksum = content.checksum ?? content.body.checksum
        let length = content.body.length
        return { found in
            (found?.checksum == checksum && found?.length == length)
                || conditions.allowChange(of: found)
        }
    }
}
