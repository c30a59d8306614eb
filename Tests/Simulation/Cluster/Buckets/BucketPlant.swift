import BucketMessages
import Bytes
import Model

/// A bug that is planted in what a gateway, a replica or the leader sends and hears, to show that a check catches it.
enum BucketPlant: CaseIterable, Sendable {
    /// A repeated create passes on absence again.
    case repeatedCreate
    /// A gateway sends a creation with an unknown outcome to another member.
    case creationRepeatedByGateway
    /// A repeated change that fails counts as refused.
    case unknownAsRefused
    /// A repeated delete that finds nothing counts as acknowledged.
    case unknownAsDeleted
    /// A batch delete takes an interrupted removal for an acknowledged one.
    case unknownRemovalAsDeleted
    /// A put deletes a failed chunk together with the next, which was in flight and stays in its record.
    case chunkDeletedInFlight
    /// A completion does not close its upload.
    case unclosedUpload
    /// A repeated part forgets the files that it replaces.
    case forgottenPart
    /// An abort also takes a closed upload.
    case abortWhenClosed
    /// A scan reads only one member.
    case oneMember
    /// A sweep reads objects before parts.
    case objectsFirst
    case noWait
    /// A sweep removes an upload that was closed while it waited.
    case closedMeanwhile
    /// A gateway freezes between its look at the clock and its request, which is a stated limit.
    case frozenGateway
    case noDeletion
    /// A sweep's wait outlasts a part, but not a completion that has read it.
    case shortWait
    /// A delete that finds nothing does not have the members confirm that.
    case unconfirmed
    /// A read shows a change that its server is still coordinating.
    case unsettledRead
    /// A member takes a change for settled without asking its coordinator.
    case noBarrier
    /// A bucket is deleted without a seal.
    case noSeal
    /// An expiry believes the date of its gateway.
    case expiryByGatewayClock
    /// A check takes a server that is down for proof that its chunks are lost.
    case outageAsLoss
    /// A replica that nobody confirms answers for names all the same.
    case noLease
    /// A member confirms a lease, and does not wait it out.
    case memberWithoutPromise
    /// The leader confirms a lease, and does not wait it out.
    case leaderWithoutPromise
    /// A leader that has not heard of its successor confirms a lease.
    case deposedLeader
    /// A volume that is created on two of three servers stores the reduced setting.
    case reducedForGood
    /// New files get two of three replicas although three servers are up.
    case needlessReduction
    /// A server whose disk has failed still counts, so that no volume gets by without it.
    case failedDiskCounts
    /// A leader that the other machines cannot work with stays.
    case noHandover
    /// Heartbeats hide that a server cannot send changes to another.
    case brokenLinkUnreported
    /// Heartbeats hide the records of a names volume.
    case namesLookEmpty
    /// A rewind believes a member that was behind at its time.
    case rewindAcrossGap
    /// A rewind takes a vacuumed volume for a whole history.
    case rewindAcrossVacuum
    /// A rewind asks only the first member, which has missed a name without a trace.
    case rewindByOneMember
    /// A rewind replaces whatever record a name has by then.
    case unconditionalRewind
    /// A rewind takes the changes that come before its plan for the damage that it is to undo.
    case rewindOverLaterChange
    /// A rewind is silent about the replicas that it has not read.
    case unreadReplicaIgnored
    /// A repeated completion installs the parts' chunks, as the first one may still do.
    case resumedWithoutCopy
    /// A gateway dates objects by its own clock, which is days behind.
    case datedBySlowGateway
    /// A gateway stores no notes, so that a sweep cannot tell its crash from a loss of names.
    case noNotes

    /// The invariant of buckets that must notice the bug.
    var invariant: Int {
        switch self {
        case .unconfirmed, .noLease, .memberWithoutPromise, .leaderWithoutPromise, .deposedLeader: 1
        case .reducedForGood, .needlessReduction: 11
        case .failedDiskCounts, .noHandover, .brokenLinkUnreported: 10
        case .expiryByGatewayClock, .outageAsLoss, .namesLookEmpty, .datedBySlowGateway: 4
        case .unknownAsDeleted, .unknownRemovalAsDeleted, .noSeal, .unconditionalRewind: 2
        case .unsettledRead, .noBarrier: 2
        case .rewindAcrossGap, .rewindAcrossVacuum, .rewindByOneMember: 12
        case .rewindOverLaterChange, .unreadReplicaIgnored: 12
        case .noDeletion, .noNotes: 6
        default: 5
        }
    }
}

/// Plants a bug in one request.
final class BucketPlanter {
    private let plant: BucketPlant
    private var hasWaited = false
    private var seal: NameRecord?
    private var firstFile: UInt64?
    /// The time of the newest record in the first page of each data file.
    private var firstEnds: [UInt64: UInt64] = [:]
    private var partExtents: [Extent] = []

    init(_ plant: BucketPlant) { self.plant = plant }

    func sleep(_ duration: Duration) -> Duration {
        guard duration > .seconds(10) else { return duration }
        hasWaited = true
        return plant == .noWait ? .zero : plant == .shortWait ? duration * 0.4 : duration
    }

    func send(
        _ request: HostRequest, _ deliver: (HostRequest) async throws(BucketError) -> HostReply
    )
        async throws(BucketError) -> HostReply
    {
        var request = request
        var reply = HostReply()
        switch (plant, request.operation) {
        case (.unclosedUpload, .change(_, _, let new)) where new?.kind == .closedUpload:
            return reply
        case (.noNotes, .change(RecordKey.notes, _, _)): return reply
        case (.resumedWithoutCopy, .change(RecordKey.objects, let expected, var new?)):
            new.extents = partExtents
            request.operation = .change(RecordKey.object(new.name), expected: expected, new: new)
        case (.noDeletion, .deleteFiles), (.unconfirmed, .change(_, nil, nil)): return reply
        case (.unknownRemovalAsDeleted, .remove(let removals)):
            reply = try await deliver(request)
            reply.bytes = ByteBuffer(
                bytes: removals.map { _ in Removal.Outcome.acknowledged.rawValue })
            return reply
        case (.chunkDeletedInFlight, .deleteFiles(let keys, let cookie)):
            request.operation = .deleteFiles(keys + keys.map { $0 + 1 }, cookie: cookie)
        case (.noSeal, .change(RecordKey.seal, _, let new)):
            seal = new
            return reply
        case (.expiryByGatewayClock, .readOlder(let key, _)): request.operation = .read(key)
        case (.noSeal, .read(RecordKey.seal)):
            reply.records = seal.map { [$0] } ?? []
            return reply
        case (.forgottenPart, .change(let key, let expected, var new)):
            new?.replaced = []
            request.operation = .change(key, expected: expected, new: new)
        case (.objectsFirst, .scan(RecordKey.uploadsAndObjects)):
            request.operation = .scan(RecordKey.objects)
            reply = try await deliver(request)
            request.operation = .scan(RecordKey.uploads)
            let parts = try await deliver(request)
            reply.keys += parts.keys
            reply.records += parts.records
            return reply
        case (.rewindAcrossGap, .scanHistory), (.rewindAcrossVacuum, .scanHistory),
            (.rewindByOneMember, .scanHistory), (.rewindOverLaterChange, .scanHistory):
            reply.bytes = try alter(HistoryPage(decoding: await deliver(request).bytes)).encoded
            return reply
        case (.unconditionalRewind, .change(let key, _, let new)):
            request.operation = .read(key)
            let found = try await deliver(request).records.first
            request.operation = .change(key, expected: found?.tag, new: new)
        default: break
        }
        do {
            return alter(try await deliver(request))
        } catch {
            if plant == .outageAsLoss {
                guard case .findMissing(let keys) = request.operation else {
                    throw BucketError(.failed, "")
                }
                reply.keys = keys
                return reply
            }
            if error.kind == .unknown, plant == .creationRepeatedByGateway {
                throw BucketError(.unavailable, "")
            }
            if error.kind == .unknown, plant == .unknownAsDeleted { return reply }
            throw error.kind == .unknown && plant == .unknownAsRefused
                ? BucketError(.conflict, "") : error
        }
    }

    private func alter(_ page: HistoryPage) throws(BucketError) -> HistoryPage {
        var page = page
        firstFile = firstFile ?? page.file
        switch plant {
        case .rewindAcrossGap: page.entries.removeAll { $0.kind == .gapBegins }
        case .rewindAcrossVacuum: page.completeSince = 0
        case .rewindOverLaterChange:
            let end = firstEnds[page.file] ?? page.lastChange
            firstEnds[page.file] = end
            page.entries = page.entries.map {
                .init($0.kind, key: $0.key, time: min($0.time, end), offset: $0.offset)
            }
        default:
            // The other members seem to have seen no object.
            guard page.file != firstFile else { break }
            page.entries.removeAll { RecordKey.objects.contains($0.key) }
        }
        return page
    }

    func alter(_ reply: LeaderReply) -> LeaderReply {
        guard plant == .unreadReplicaIgnored else { return reply }
        var reply = reply
        reply.servers = Array(reply.servers.prefix(1))
        reply.formerMembers = nil
        return reply
    }

    private func alter(_ reply: HostReply) -> HostReply {
        var reply = reply
        if plant == .oneMember { reply.peers = [] }
        for (index, record) in reply.records.enumerated() {
            if record.kind == .part { partExtents = record.extents }
            if plant == .abortWhenClosed, record.kind == .closedUpload {
                reply.records[index].kind = .openUpload
            }
            if plant == .closedMeanwhile, !hasWaited, record.kind == .openUpload {
                reply.records[index].kind = .closedUpload
            }
        }
        return reply
    }
}
