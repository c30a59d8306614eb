import Allocation
import Cluster
import Metrics
import Model
import Platform
import ReplicaControl
import Locks

/// A client's request for new file ids.
struct AssignRequest: Sendable {
    /// The number of consecutive file ids.
    var count: UInt64 = 1
    var layout: RequestedLayout
    var constraint = PlacementConstraint()
    /// The number of volumes to create if none is writable; 0 selects the default.
    var volumes = 0
    /// The expected size of each file in bytes; 0 if unknown.
    var fileBytes: UInt64 = 0
    /// Bytes to reserve on disk for a new volume.
    var preallocate: UInt64 = 0
    /// Whether the response lists the volume's other replicas.
    var listsReplicas = false
    /// See ``GrowthPlan/sparesFullDisks``; ``AssignFallbacks`` clears it.
    var sparesFullDisks = true

    /// The maximum number of file ids per request.
    static let countLimit: UInt64 = 1_000_000
}

/// The result of an assign: `count` file ids starting at `fid`, and the server to upload to.
struct Assigned: Sendable {
    let fid: FileID
    let count: UInt64
    let target: AssignTarget
    /// The replicas other than `target`; empty without ``AssignRequest/listsReplicas``.
    let others: [AssignTarget]
    /// Whether the caller should reserve more needle keys.
    var needsKeys = false
    /// Whether the caller should create volumes ahead of demand.
    var needsVolumes = false
}

/// The result of one attempt to assign without waiting.
enum AssignAttempt {
    case assigned(Assigned)
    /// No writable volume fits.
    case noVolume
    /// Too few needle keys are reserved.
    case noKeys
    /// The collection has a quota, and a new leader does not know all its volumes yet.
    case notCounted
    case overQuota(bytes: UInt64, quota: UInt64)
    case reserved(String)
    case notPrimary
    case notLeading
}

/// The reason why an assign failed.
enum AssignRefusal: Error, Sendable, Hashable, CustomStringConvertible {
    /// No server has room for another volume.
    case noFreeSlots(LayoutKey, why: String)
    /// No server has room now, for a reason that a ``PassingShortage`` has found.
    case unavailable(LayoutKey, why: String)
    /// Volume creation is in progress, or has failed.
    case growing(LayoutKey, why: String?)
    /// The cluster has too few servers, racks or data centers for the replication.
    case impossible(LayoutKey, why: String)
    /// The leader is new, and is still waiting for the known volume servers to reconnect.
    case warmingUp(seconds: Int)
    /// The collection's live bytes have reached its quota.
    case overQuota(collection: String, bytes: UInt64, quota: UInt64)
    /// The cluster is the standby of a mirror, or is fenced.
    case notPrimary(String)
    /// The collection belongs to a bucket.
    case reserved(String)
    /// Too many requests wait for volumes.
    case overloaded(limit: Int)
    case notLeader(cause: String)
    /// A Raft proposal failed.
    case log(ProposalError)

    var description: String {
        switch self {
        case .noFreeSlots(let layout, let why):
            "failed to find writable volumes for collection:\(layout.collection) "
                + "replication:\(layout.replication) ttl:\(layout.ttl) error: No writable volumes "
                + "and no free volumes left for \(layout): \(why)"
        case .growing(let layout, let why):
            "no writable volumes for \(layout), volume growth in progress"
                + (why.map { "; the last attempt failed: \($0)" } ?? "")
        case .unavailable(let layout, let why):
            "no writable volumes for \(layout) at the moment: \(why)"
        case .impossible(let layout, let why): "no writable volumes for \(layout): \(why)"
        case .warmingUp: "master is \(LegacyError.warmingUp), topology is still loading"
        case .overQuota(let collection, let bytes, let quota):
            "collection \"\(collection)\" holds \(Quantity.size(bytes)), and its quota is "
                + "\(Quantity.size(quota)): delete files, or raise the quota"
        case .overloaded(let limit):
            "\(limit) requests are already waiting for new volumes: try again"
        case .notPrimary(let reason), .reserved(let reason): reason
        case .notLeader(let cause): "this master is not the leader: \(cause)"
        case .log(let error): "\(error)"
        }
    }

    /// Whether the refusal comes from a lack of volumes, and not from the state of the leader.
    fileprivate var isLackOfVolumes: Bool {
        switch self {
        case .noFreeSlots, .unavailable, .growing, .impossible: true
        case .warmingUp, .overQuota, .notPrimary, .reserved, .overloaded, .notLeader, .log: false
        }
    }

    /// Converts a failure to reserve needle keys.
    init(_ error: ProposalError) {
        switch error {
        case .notLeader(let cause): self = .notLeader(cause: cause)
        case .leadershipLost: self = .notLeader(cause: error.description)
        case .overloaded, .refused, .storage: self = .log(error)
        }
    }
}

extension MasterShared {
    /// Picks a volume and takes needle keys for a request, without waiting for anything.
    ///
    /// If the caller has already reserved keys for this request, `reserved` is the first of them.
    /// `time` comes from a coarse clock.
    mutating func assign(
        _ request: AssignRequest, key reserved: NeedleKey? = nil,
        time: UInt64 = CoarseClock.nanoseconds
    ) -> AssignAttempt {
        guard topology.servesClients else { return .notPrimary }
        if request.layout.hasBucketName, let reason = bucketRefusal(of: request.layout) {
            return .reserved(reason)
        }
        let found: Int?
        // This spells out `defaultReplication`, whose generic form would copy the catalog.
        let usual = topology.replicationFlags.setting(beside: topology.catalog.replicationChoice)
        if topology.catalog.rules.isEmpty {
            found = topology.layouts.find(request.layout.key(under: nil, default: usual))
        } else {
            let (key, bytes, quota, isOverQuota) = topology.collections.withState(
                of: request.layout.collection, topology.catalog.rules
            ) {
                (
                    request.layout.key(under: $0.rule, default: usual), $0.bytes,
                    $0.rule?.quotaBytes, $0.isOverQuota
                )
            }
            if let quota {
                if isOverQuota { return .overQuota(bytes: bytes, quota: quota) }
                guard hasCountedCollections() else { return .notCounted }
            }
            found = topology.layouts.find(key)
        }
        guard let layout = found,
            let (position, target) = pickConnected(layout, request.constraint, time)
        else { return leader?.term == nil ? .notLeading : .noVolume }
        guard let (key, needsKeys) = leader?.keys.take(request.count, unless: reserved) else {
            return leader?.term == nil ? .notLeading : .noKeys
        }
        let (volume, wantsRoom) = topology.layouts[layout].assign(
            position, count: request.count, bytes: request.fileBytes)
        assigned &+= 1
        if !topology.singleCopyVolumes.isEmpty, usual.copies == 1, !request.layout.namesReplication,
            topology.catalog.rules.rule(for: request.layout.collection)?.replication == nil
        {
            topology.noteDefaultUpload(to: volume)
        }
        var others: [AssignTarget] = []
        if request.listsReplicas {
            for server in topology.layouts[layout].slots[position].servers
            where server != target.server {
                if let other = topology.target(of: server) { others.append(other) }
            }
        }
        return .assigned(
            Assigned(
                fid: FileID(volume: volume, key: key, cookie: cookies.next()),
                count: request.count, target: target, others: others, needsKeys: needsKeys,
                needsVolumes: wantsRoom))
    }

    private mutating func hasCountedCollections() -> Bool {
        if !topology.hasCountedCollections, uploadDelay == nil, topology.outdated.isEmpty {
            topology.hasCountedCollections = true
        }
        return topology.hasCountedCollections
    }

    /// Picks a writable volume whose servers are all connected, and the one that gets the upload.
    private mutating func pickConnected(
        _ layout: Int, _ constraint: PlacementConstraint, _ time: UInt64
    ) -> (position: Int, target: AssignTarget)? {
        attempts: for _ in 0..<Topology.refreshLimit {
            guard let position = pick(layout, constraint, time) else { return nil }
            var choice: AssignTarget?
            var fitting: UInt64 = 0
            for server in topology.layouts[layout].slots[position].servers {
                guard let target = topology.target(of: server) else {
                    // A server has just disconnected, and its volume is still listed as writable.
                    topology.refresh(topology.layouts[layout].slots[position].volume)
                    continue attempts
                }
                guard constraint.isAnywhere || topology.matches(server, constraint) else {
                    continue
                }
                // Reservoir sampling gives each fitting server the same chance without an array.
                fitting += 1
                if fitting == 1 || picks.next(upperBound: fitting) == 0 { choice = target }
            }
            if let choice { return (position, choice) }
            // The volume or its server has left the place since the run began.
            topology.layouts[layout].endRuns()
        }
        return nil
    }

    private mutating func pick(_ layout: Int, _ place: PlacementConstraint, _ time: UInt64) -> Int?
    {
        if place.isAnywhere { return topology.layouts[layout].pick(random: &picks, time: time) }
        if let position = topology.layouts[layout].continueRun(on: place, time: time) {
            return position
        }
        guard let choice = topology.pick(in: layout, on: place, random: &picks) else { return nil }
        return topology.layouts[layout].beginRun(at: choice, on: place, time: time)
    }
}

extension KeyWindows {
    /// Returns the first key of an assign, and whether the caller must reserve the next window.
    fileprivate mutating func take(
        _ count: UInt64, unless reserved: NeedleKey?
    ) -> (key: NeedleKey, needsRefill: Bool)? {
        guard let key = reserved ?? take(count) else { return nil }
        return (key, startRefill())
    }
}

extension Topology {
    /// Picks a writable volume with a replica that satisfies a placement constraint.
    ///
    /// `index` selects the ``Layout``, and the result is a position in that layout. To avoid
    /// scanning the whole layout, the method first tries random volumes of the layout, and then
    /// random volumes of the servers that match `place`.
    fileprivate func pick(
        in index: Int, on place: PlacementConstraint, random: inout SeededGenerator
    ) -> Int? {
        let layout = layouts[index]
        let common = layout.probe(tries: 32) {
            let position = Int.random(in: layout.slots.indices, using: &random)
            return layout.slots[position].servers.contains { matches($0, place) } ? position : nil
        }
        if let common { return common }
        let named = serverKey(place.node).map { [$0] } ?? servers.keys(at: place.node)
        let candidates =
            named.isEmpty ? Array(servers.values.indices) : named.compactMap(servers.index(forKey:))
        let fitting = candidates.filter { matches(servers.values[$0], place) }
        let local = layout.probe(tries: min(256, layout.slots.count / 16)) {
            guard let server = fitting.randomElement(using: &random),
                let id = servers.values[server].volumes.randomID(using: &random),
                let position = layout.position(of: id)
            else { return nil }
            return layout.slots[position].servers.contains(servers.values[server].key)
                ? position : nil
        }
        return local
            ?? layout.search(random: &random, on: Set(fitting.map { servers.values[$0].key }))
    }
}

extension MasterCore {
    /// The maximum number of times that one request waits for volume creation.
    static let growthWaitLimit = 3

    /// The fast path: assigns without waiting; `nil` if no writable volume or key is available.
    func assignNow(_ request: AssignRequest) -> Assigned? {
        let attempt = shared.withLock { $0.assign(request) }
        guard case .assigned(let assigned) = attempt else { return nil }
        follow(assigned, request.layout)
        return assigned
    }

    /// Assigns file ids, creating volumes and reserving keys as needed.
    func assign(_ request: AssignRequest) async throws(AssignRefusal) -> Assigned {
        var keys: (window: Range<NeedleKey>, term: LeaderTerm?)?
        var request = request
        var waits = 0
        var fallbacks = AssignFallbacks()
        var firstRefusal = AssignRefusal?.none
        let warmDeadline = ContinuousClock.now + configuration.warmUpTimeout
        while true {
            let (attempt, term, stateVersion) = shared.withLock { shared in
                // Discard the reserved keys if the term has changed or a heartbeat has since shown
                // them in use.
                if let known = keys,
                    known.term != shared.leader?.term
                        || shared.leader?.keys.isUsable(known.window) != true
                {
                    keys = nil
                }
                let attempt = shared.assign(request, key: keys?.window.lowerBound)
                return (attempt, shared.leader?.term, shared.stateVersion)
            }
            switch attempt {
            case .assigned(let assigned):
                follow(assigned, request.layout)
                return assigned
            case .notPrimary:
                if let reason = shared.withLock({ $0.topology.catalog.site.state.refusal() }) {
                    throw .notPrimary(reason)
                }
            case .reserved(let reason): throw .reserved(reason)
            case .notLeading: throw .notLeader(cause: whyNotLeader)
            case .overQuota(let bytes, let quota):
                throw .overQuota(
                    collection: request.layout.collection, bytes: bytes, quota: quota)
            case .notCounted:
                if try await awaitHeartbeat(after: stateVersion, until: warmDeadline) { continue }
                // After the last heartbeat, its volumes are still being counted for a moment.
                guard .now < warmDeadline, (try? await Task.sleep(for: .milliseconds(10))) != nil
                else {
                    throw .warmingUp(seconds: shared.withLock { $0.warmUpSecondsLeft } ?? 1)
                }
            case .noKeys:
                // Reserve a separate key range, so that a large request leaves keys for others.
                do {
                    keys = (try await reserveKeys(request.count), term)
                } catch {
                    throw AssignRefusal(error)
                }
            case .noVolume:
                counters.failedPicks.add()
                if try await awaitHeartbeat(after: stateVersion, until: warmDeadline) { continue }
                let layout = shared.withLock { $0.topology.uploadLayout(for: request.layout) }
                do {
                    try await awaitVolume(in: layout, for: request, earlierWaits: waits)
                    waits += 1
                } catch {
                    guard error.isLackOfVolumes else {
                        noteRefusal(of: request.layout)
                        throw error
                    }
                    waits = 0
                    firstRefusal = firstRefusal ?? error
                    // The client should wait if any of the disk types will have room again.
                    if case (.noFreeSlots?, .unavailable) = (firstRefusal, error) {
                        firstRefusal = error
                    }
                    let hasFallback = shared.withLock {
                        fallbacks.takeNext(for: &request, after: layout, in: &$0.topology)
                    }
                    if hasFallback { continue }
                    noteRefusal(of: request.layout)
                    throw firstRefusal ?? error
                }
            }
        }
    }

    /// Waits until the creation of volumes has made progress, or throws why it has not.
    private func awaitVolume(in layout: LayoutKey, for request: AssignRequest, earlierWaits: Int)
        async throws(AssignRefusal)
    {
        guard earlierWaits < MasterCore.growthWaitLimit else { throw .growing(layout, why: nil) }
        switch try await growth.awaitVolume(in: layout, for: request) {
        case .progressed: break
        case .failed(let reason):
            if let cause = topology.whyImpossible(layout.replication) {
                throw .impossible(layout, why: cause)
            }
            throw .growing(layout, why: reason)
        case .timedOut: throw .growing(layout, why: nil)
        }
    }

    /// Tells metrics and status that an assign has failed for lack of a volume.
    private func noteRefusal(of request: RequestedLayout) {
        counters.assignsWithoutVolume.add(request.collection)
        shared.withLock { $0.leader?.evidence.noteRefusal(of: request, at: .now) }
    }

    /// Waits for another heartbeat while a new leader's volume servers reconnect (the warm-up),
    /// because the heartbeat may report a suitable volume.
    ///
    /// Returns `false` without waiting if there is no warm-up or the deadline has passed.
    private func awaitHeartbeat(
        after stateVersion: UInt64, until deadline: ContinuousClock.Instant
    ) async throws(AssignRefusal) -> Bool {
        let now = ContinuousClock.now
        guard now < deadline, let delay = shared.withLock({ $0.uploadDelay }) else { return false }
        guard heartbeatApplied.count < GrowthCoordinator.waiterLimit else {
            throw .overloaded(limit: GrowthCoordinator.waiterLimit)
        }
        await heartbeatApplied.wait(within: min(delay, deadline - now)) {
            shared.withLock { $0.stateVersion != stateVersion }
        }
        return true
    }

    /// Replenishes keys and volumes in the background if the assign found them running low.
    private func follow(_ assigned: Assigned, _ request: RequestedLayout) {
        if assigned.needsKeys { refillKeys() }
        guard assigned.needsVolumes else { return }
        growth.growAhead(shared.withLock { $0.topology.uploadLayout(for: request) }, count: 0)
    }
}
