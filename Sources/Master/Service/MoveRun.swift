import Allocation
import Log
import Model
import Synchronization
import Wire

/// How far a new copy has what its source has.
struct MovePlace: Sendable, Hashable {
    /// Where in the source's data file the next records begin.
    var offset: UInt64
    /// How often that file was compacted.
    var revision: UInt32
}

/// Moving one volume.
///
/// A copy is made while the volume takes changes, and brought up to date until little is missing. Then its changes
/// stop for a moment: on every holder those of clients wait, the source refuses whatever else comes, the last ones are
/// fetched. Then the masters agree that the new copy counts in place of the old one; that is the switch. Changes go on,
/// and only then the old copy is deleted. Whoever is lost in the middle, one of both has everything and counts, and
/// ``settleHeld(_:)`` ends what was begun.
extension MasterCore {
    /// How often the switch is tried while changes under way keep it from happening.
    private static let switchTries = 20
    /// The longest pause between two tries.
    private static let longestSwitchPause = Duration.seconds(10)
    /// Rounds in which a copy is brought up to date before its volume stops.
    private static let catchUpRounds = 20
    /// A round as short as that has left nothing that keeps clients waiting.
    private static let shortRound = Duration.milliseconds(100)

    /// Carries out moves until the task is cancelled.
    func moveVolumes(_ peers: PeerSource) async {
        await withDiscardingTaskGroup { group in
            while !Task.isCancelled {
                let seconds = configuration.balanceIntervalSeconds
                let news = shared.withLock { shared in
                    shared.lookAtBalance(every: seconds > 0 ? .seconds(seconds) : nil, now: .now)
                    return shared.moves.news
                }
                while let job = change({ $0.nextMove(now: .now) }) {
                    group.addTask { await self.run(job, peers) }
                }
                await settleHeld(peers)
                await moveNews.wait(within: .seconds(1)) {
                    shared.withLock { $0.moves.news != news }
                }
            }
        }
    }

    /// Carries out one move.
    func run(_ job: MoveJob, _ peers: PeerSource) async {
        logger.info("moving \(job.text)")
        var job = job
        job.origin = await peers.origin(
            of: job.volume, preferred: job.source.location.address,
            others: job.others.map(\.location.address))
        var problem = ""
        do throws(PeerError) {
            let place = try await copy(job, peers)
            try await switchOver(job, peers, place)
            try await deleteSource(job)
            logger.info("moved \(job.text)")
        } catch {
            problem = "\(error)"
            await removeCopy(job)
        }
        let text = problem
        change { [job] in $0.finish(job, text, now: .now) }
        moveNews.tell()
        guard !text.isEmpty, isCurrent(job.reign), !Task.isCancelled else { return }
        logger.warning("move failed: \(job.text): \(text)")
    }

    // MARK: The copy

    /// Makes a copy that lacks little.
    private func copy(_ job: MoveJob, _ peers: PeerSource) async throws(PeerError) -> MovePlace {
        for side in [job.source, job.target] + job.others {
            try await hold(job, side, .ask)
        }
        try await agree(on: .expectCopy(job.volume, job.marks), job.reign)
        let (source, target) = (
            job.origin ?? job.source.location.address, job.target.location.address
        )
        let place = try await unlessStopped(job) { () async throws(PeerError) in
            try await peers.beginMove(job.volume, source, target) {
                job.control.copied.store($0, ordering: .relaxed)
            }
        }
        try await waitForReport(of: job.volume, on: job.target.key, job.reign)
        return try await catchUp(job, peers, place)
    }

    /// Fetches what the source took meanwhile, until that is little.
    private func catchUp(
        _ job: MoveJob, _ peers: PeerSource, _ place: MovePlace
    ) async throws(PeerError) -> MovePlace {
        var place = place
        for _ in 0..<MasterCore.catchUpRounds {
            try checkWanted(job)
            let start = ContinuousClock.now
            let before = place
            place = try await fetch(job, peers, place)
            if place == before || ContinuousClock.now - start < MasterCore.shortRound { break }
        }
        return place
    }

    private func fetch(
        _ job: MoveJob, _ peers: PeerSource, _ place: MovePlace
    ) async throws(PeerError) -> MovePlace {
        try await peers.followMove(
            job.volume, job.origin ?? job.source.location.address, job.target.location.address,
            place)
    }

    private func checkWanted(_ job: MoveJob) throws(PeerError) {
        if job.control.isStopped.load(ordering: .relaxed) { throw PeerError(.refused, "stopped") }
        guard isCurrent(job.reign), !Task.isCancelled else {
            throw PeerError(.failed, "this master lost leadership")
        }
    }

    /// Does something that takes long, and gives it up when the move is stopped.
    private func unlessStopped<R: Sendable>(
        _ job: MoveJob, _ work: @escaping @Sendable () async throws(PeerError) -> R
    ) async throws(PeerError) -> R {
        let result = await withTaskGroup(of: Result<R, PeerError>.self) { group in
            group.addTask {
                do throws(PeerError) {
                    return .success(try await work())
                } catch {
                    return .failure(error)
                }
            }
            group.addTask {
                do throws(PeerError) {
                    while true {
                        try self.checkWanted(job)
                        try? await Task.sleep(for: .milliseconds(200))
                    }
                } catch {
                    return .failure(error)
                }
            }
            defer { group.cancelAll() }
            return await group.next() ?? .failure(PeerError(.failed, "cancelled"))
        }
        return try result.get()
    }

    // MARK: The switch

    private func hold(
        _ job: MoveJob, _ side: MoveJob.Side, _ step: HoldStep
    ) async throws(PeerError) {
        do throws(PeerError) {
            try await side.peer.hold(job.volume, step, term: job.reign.term)
        } catch {
            if step == .ask, error.kind == .refused {
                _ = shared.withLock { $0.moves.unable.insert(side.key) }
            }
            throw error
        }
    }

    /// Has the new copy count in place of the old one, as soon as the changes under way allow it.
    private func switchOver(
        _ job: MoveJob, _ peers: PeerSource, _ place: MovePlace
    ) async throws(PeerError) {
        var place = place
        var pause = Duration.milliseconds(250)
        for attempt in 1...MasterCore.switchTries {
            try await waitForLock(job)
            do throws(PeerError) {
                return try await trySwitch(job, peers, place)
            } catch {
                guard error.kind == .failed, attempt < MasterCore.switchTries, isCurrent(job.reign),
                    !job.control.isDecided.load(ordering: .relaxed)
                else { throw error }
                logger.debug("volume \(job.volume) cannot switch over yet: \(error)")
            }
            try? await Task.sleep(for: pause)
            pause = min(pause * 2, MasterCore.longestSwitchPause)
            place = try await catchUp(job, peers, place)
        }
    }

    /// Waits until nobody holds the lock of the original's shell: whoever does may be moving the volume.
    private func waitForLock(_ job: MoveJob) async throws(PeerError) {
        while shared.withLock({ $0.adminLocks.isAnyHeld(now: AdminLocks.now) }) {
            try checkWanted(job)
            try? await Task.sleep(for: .seconds(1))
        }
        try checkWanted(job)
    }

    private func trySwitch(
        _ job: MoveJob, _ peers: PeerSource, _ place: MovePlace
    ) async throws(PeerError) {
        change { shared in
            guard shared.reign == job.reign else { return }
            shared.topology.setMoving(job.volume, .switching)
            shared.moves.running[job.volume]?.state = .switching
        }
        do throws(PeerError) {
            try await stopChanges(job)
            let last = try await fetch(job, peers, place)
            try await hold(job, job.source, .seal)
            _ = try await fetch(job, peers, last)
            try await decide(job)
        } catch {
            // what the masters may have decided is not undone
            if !job.control.isDecided.load(ordering: .relaxed) {
                // in a task of its own: this one may be cancelled, and clients wait
                await Task {
                    for side in [job.source] + job.others { try? await hold(job, side, .resume) }
                }.value
            }
            change { shared in
                guard shared.reign == job.reign else { return }
                shared.topology.setMoving(job.volume, .copying)
                shared.moves.running[job.volume]?.state = .copying
            }
            throw error
        }
        // the new copy first, or what waits would find none
        try await hold(job, job.target, .resume)
        for side in job.others { try? await hold(job, side, .resume) }
    }

    /// Has the masters agree that the new copy counts and the old one does not.
    ///
    /// Unless it is certain that they have not, nothing of the switch is undone: the next leader knows.
    private func decide(_ job: MoveJob) async throws(PeerError) {
        let marks = shared.withLock { shared in
            shared.reign == job.reign
                ? shared.topology.marks(
                    of: job.volume, from: job.source.key, to: job.target.key) : nil
        }
        guard let marks else {
            throw PeerError(.refused, "a server involved in the move disconnected")
        }
        job.control.isDecided.store(true, ordering: .relaxed)
        do throws(ProposalError) {
            _ = try await consensus.propose(.setHolders(job.volume, marks))
        } catch {
            switch error {
            case .overloaded, .notLeader, .refused:
                job.control.isDecided.store(false, ordering: .relaxed)
            case .leadershipLost, .storage: break
            }
            throw PeerError(.failed, "cannot commit the replica set: \(error)")
        }
        change { shared in
            guard shared.reign == job.reign else { return }
            shared.topology.moved(
                job.volume, from: job.source.key, to: job.target.key, marks)
        }
    }

    /// Has the changes of clients wait on all holders at the same time.
    private func stopChanges(_ job: MoveJob) async throws(PeerError) {
        let problems = await withTaskGroup(of: PeerError?.self) { group in
            for side in [job.source] + job.others {
                group.addTask {
                    do throws(PeerError) {
                        try await self.hold(job, side, .wait)
                        return nil
                    } catch {
                        return error
                    }
                }
            }
            return await group.reduce(into: [PeerError]()) {
                if let error = $1 { $0.append(error) }
            }
        }
        if let problem = problems.first { throw problem }
    }
}
