import Allocation
import BucketMessages
import Model
import ReplicaControl
import Synchronization

@testable import Cluster
@testable import Needles
@testable import Replication

/// A bug in a mirror, planted by rewriting the messages that would have prevented it.
enum MirrorPlant: CaseIterable {
    case absenceAlwaysDeletes, absenceNeverDeletes
    case continuitySurvivesRestart, continuitySurvivesAccept, continuityLostInMove
    case syncedAtEndOfRound, syncPassesDispute, syncPassesUnavailable, lagSurvivesLoss
    case excludedSource, missingRowIsDeleted
    case onlyCoordinatorChecks, fenceBeforeDrain
    case unconditionalCopy, conditionAfterFetch
    case otherCookieReplaces, sameKeyBands
    case followsWithoutResolve, resolveIgnoresSync
    case admitsEveryVolume, ageIsLost, baseIsLost, holdIsIgnored
    case copyRestartsTTL, deleteTakesChunks
    case adviceAppliesDeletes, vacuumKeepsTombstones, promotionForgetsKeys, refillIgnoresDeletion
    case bucketsAreOrdinary, dataLooksCopied, missingChunkIsAbsent, takeoverSkipsCheck
    case takeoverKeepsUploads, sweepsBeforeResolve, repairIsAChange, namesOvertakeData
    case fenceServesReads, restartIsAnElection, restartAsksNobody

    /// What hides a bucket's collection from the mirror.
    static let disguise = "hidden-"
    private static let forever = Duration.seconds(1_000_000)

    func rewrite(_ command: inout [String]) {
        if self == .adviceAppliesDeletes { command.replace(["-keepUploads"], with: ["-keep"]) }
    }

    func rewrite(_ directive: Directive) -> Directive? {
        guard case .activate(var activation) = directive.action else { return nil }
        if self == .continuitySurvivesAccept { activation.currentFor = Self.forever }
        if self == .continuityLostInMove { activation.currentFor = .zero }
        var directive = directive
        directive.action = .activate(activation)
        return directive
    }

    func rewrite(_ report: inout MirrorReport?, at site: SimulatedSite) {
        guard let findings = report?.findings, let leader = site.world.leader else { return }
        let now = LeaderTime(term: leader.siteMemory.term, time: leader.conditions.now)
        switch self {
        case .lagSurvivesLoss: report?.lacksOldFiles = false
        case .syncedAtEndOfRound where findings.pendingCount == 0: report?.syncedAt?.time = now.time
        case .syncPassesDispute where findings.disputedFiles > 0,
            .syncPassesUnavailable where findings.problems.contains { $0.kind == .unavailable }:
            report?.syncedAt = now
        default: break
        }
    }

    func rewrite(_ overview: inout SiteOverview, at site: SimulatedSite) {
        switch self {
        case .excludedSource:
            for index in overview.rows.entries.indices {
                overview.rows.entries[index].members = site.world.machines.map(\.directory)
            }
        case .bucketsAreOrdinary:
            for index in overview.rows.entries.indices {
                overview.rows.entries[index].collection =
                    Self.disguise + overview.rows.entries[index].collection
            }
        case .namesOvertakeData:
            for index in overview.rows.entries.indices
            where site.holdsNames(overview.rows.entries[index].volume) {
                overview.rows.entries[index].collection =
                    Self.disguise + overview.rows.entries[index].collection
            }
        case .baseIsLost:
            for index in overview.rows.entries.indices { overview.rows.entries[index].base = nil }
        case .missingRowIsDeleted:
            overview.rows.entries += exchange(&overview.rows.removed, with: []).map {
                CatalogEntry(
                    volume: $0, collection: "", ttl: .none, condition: .deleted, members: [])
            }
        case .promotionForgetsKeys where overview.keyAtPromotion != .max:
            overview.keyAtPromotion = 0
        case .refillIgnoresDeletion:
            overview.rows.entries.removeAll { $0.condition == .deleted }
        case .followsWithoutResolve: overview.status.isPlanned = true
        case .resolveIgnoresSync where site.mirror.isResolving: overview.status.lag = nil
        default: break
        }
    }

    func rewrite(_ request: HostRequest) -> HostRequest {
        guard self == .repairIsAChange,
            case .change(let key, let expected, var new?) = request.operation,
            new.tag == new.repairTag
        else { return request }
        var request = request
        new.tag = ~new.tag
        request.operation = .change(key, expected: expected, new: new)
        return request
    }

    func rewrite(_ error: BucketError) -> BucketError {
        self == .missingChunkIsAbsent && error.kind == .failed ? BucketError(.noObject, "") : error
    }

    func rewrite(_ entry: inout ReplicaEntry, at site: SimulatedSite) {
        if self == .dataLooksCopied, site.holdsChunks(entry.volume) {
            entry.digest = ReplicaDigest()
        }
        if self == .excludedSource { entry.isCurrent = true }
        if self == .fenceBeforeDrain { entry.isBusy = false }
    }

    func rewrite(_ reply: inout PeerReadReply, to read: PeerRead, at server: Server) {
        switch self {
        case .absenceAlwaysDeletes:
            guard case .states(let keys) = read.query else { return }
            reply.keys += keys.filter { key in !reply.keys.contains { $0.key == key } }.map {
                .init(
                    key: $0, fingerprint: 0, appendTime: reply.clock, isDeleted: true,
                    isDamaged: false)
            }
        case .vacuumKeepsTombstones: reply.keepsTombstonesFor = Self.forever
        case .absenceNeverDeletes: reply.currentFor = .zero
        case .continuitySurvivesRestart: reply.currentFor = Self.forever
        case .otherCookieReplaces: for index in reply.keys.indices { reply.keys[index].cookie = 0 }
        default: break
        }
    }

    func rewrite(_ request: CopyRequest, at server: Server) -> CopyRequest {
        func fingerprint(_ key: NeedleKey) -> UInt64 {
            (try? server.volumes[request.volume]?.keyState(key))?.fingerprint ?? 0
        }
        var new = request
        for (index, file) in request.files.enumerated() {
            if self == .conditionAfterFetch {
                new.files[index].expected = fingerprint(file.piece.key)
            }
            // The simulator has no manifests, so the next file stands for a chunk.
            guard self == .deleteTakesChunks, file.piece.condition == .absent else { continue }
            new.files.append(
                .init(
                    .init(key: file.piece.key + 1, condition: .absent),
                    expecting: fingerprint(file.piece.key + 1)))
        }
        return new
    }

    func rewrite(_ copy: FileCopy, at server: Server) -> FileCopy? {
        if self == .unconditionalCopy { return FileCopy(copy.change, generation: copy.generation) }
        guard self == .copyRestartsTTL,
            case .write(let key, let cookie, let content, _) = copy.change
        else { return nil }
        return FileCopy(
            .write(key, cookie: cookie, content: content, appendTime: server.wallClock),
            generation: copy.generation)
    }
}
