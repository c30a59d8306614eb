import HTTPServer
import Model
import Needles
import Replication

/// One change of one file, complete with its body: every write and delete takes this form.
struct Mutation: Sendable {
    enum Kind: Sendable {
        case put(NeedleContent)
        case delete
        /// Changes nothing, and succeeds only if every member could take a delete now.
        case check
    }

    /// Who sent it, which decides who replicates it.
    enum Origin: Sendable {
        /// A client, through `hops` other servers. This server coordinates it.
        case client(hops: Int)
        /// A coordinator without an epoch; see ``ChangeVersions``.
        case replica(version: UInt64?)
        /// A tool that repairs or fills this one replica, be it a member or not.
        case tool
        /// Another member.
        case member(ChangeStamp)
    }

    /// What a replica reports of a change that it has made.
    struct Receipt: Sendable {
        /// CRC-32C of the data that a put stored.
        var checksum: UInt32 = 0
        /// The size that a delete removed; `nil` if the file was not there.
        var deletedSize: UInt64?
    }

    typealias Outcome = ChangeOutcome<Receipt>

    /// Marks a forwarded change of which an earlier try may have taken effect.
    static let repeatedHeader: StaticString = "x-change-repeated"
    /// Marks a forwarded delete that must leave the chunks of a manifest alone.
    static let keepsChunksHeader: StaticString = "x-change-keeps-chunks"
    /// Carries ``appendedAt``.
    static let appendedHeader: StaticString = "x-change-appended"

    let id: FileID
    var kind: Kind
    var origin = Origin.client(hops: 0)
    /// Who waits for a client's change; `nil` if it is made however late.
    var client: ChangeClient?
    /// What has to hold of the file that it replaces or deletes.
    var conditions: ConditionalRequest?
    var forcesSync = false
    /// In the replay of a hint, when the sender stored a file with a TTL; unix nanoseconds.
    var appendedAt: UInt64?
    /// An earlier try through another server may have taken effect.
    var isRepeated = false
    /// The chunks of a manifest stay, also if the delete is forwarded.
    var keepsChunks = true
    /// Name and type as the client sent them, also if they are too long to store.
    var sentName: String?
    var sentMime: String?

    init(_ kind: Kind, _ id: FileID) {
        self.id = id
        self.kind = kind
    }

    /// The change that a request without a stamp asks for.
    init(_ kind: Kind, _ id: FileID, _ request: HTTPRequest, _ query: Query?) {
        self.init(kind, id)
        guard query?["type"] != "replicate" else {
            origin = .replica(version: ChangeVersions.version(of: request))
            appendedAt = request.withHeader(Mutation.appendedHeader, MemberMessage.number)
            return
        }
        conditions = ConditionalRequest.ofChange(request)
        guard let query else { return }
        origin = .client(hops: Forwarding.hops(in: query))
        isRepeated = request.hasHeader(Mutation.repeatedHeader)
    }

    var isPut: Bool { if case .put = kind { true } else { false } }

    var isFromClient: Bool { if case .client = origin { true } else { false } }

    /// Whether it must not be begun, repeated or forwarded any more.
    var isAbandoned: Bool { isFromClient && client?.hasGivenUp == true }

    /// How many servers have forwarded it.
    var hops: Int { if case .client(let hops) = origin { hops } else { 0 } }

    /// Fills in what each replica would otherwise work out for itself.
    mutating func prepareForReplication(at seconds: UInt64) {
        guard case .put(var content) = kind else { return }
        content.checksum = content.checksum ?? content.body.checksum
        content.lastModified = content.lastModified ?? seconds
        kind = .put(content)
    }

    /// Makes the change in one replica; deleting what is not there is a success.
    ///
    /// `completion` is called once, on any thread.
    func apply(
        to volume: Volume, isRepeated: Bool = false,
        _ completion: @escaping @Sendable (Result<Receipt, NeedleError>) -> Void
    ) {
        switch kind {
        case .put(let content):
            volume.write(
                id.key, cookie: id.cookie, content, forceSync: forcesSync,
                condition: condition(of: content, isRepeated: isRepeated || self.isRepeated)
            ) { completion($0.map { Receipt(checksum: $0.checksum) }) }
        case .delete:
            volume.delete(id.key, cookie: id.cookie, condition: conditions?.allowChange) { result in
                if case .failure(.notFound) = result { return completion(.success(Receipt())) }
                completion(result.map { Receipt(deletedSize: UInt64($0)) })
            }
        case .check:
            let refusal = volume.monitor?.stall.map { NeedleError.io($0) } ?? volume.refusal()
            completion(refusal.map { .failure($0) } ?? .success(Receipt()))
        }
    }

    /// What an earlier try left behind is no change by somebody else.
    private func condition(of content: NeedleContent, isRepeated: Bool) -> NeedleCondition? {
        guard let conditions else { return nil }
        guard isRepeated else { return conditions.allowChange }
        let (checksum, length) = (content.checksum ?? content.body.checksum, content.body.length)
        return { found in
            found?.checksum == checksum && found?.length == length
                || conditions.allowChange(of: found)
        }
    }
}
