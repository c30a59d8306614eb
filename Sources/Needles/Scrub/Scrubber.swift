import Log
import Model
import Platform
import Locks

/// Schedules scrubs so that every volume of one directory is verified within each period.
///
/// Progress is saved in that directory. The scrubber has no thread: its owner calls
/// ``step(changed:_:)`` in a loop, from one thread at a time.
package final class Scrubber: Sendable {
    static let fileName = "scrub.progress"
    /// The number of bytes scanned in one step.
    private static let stepBytes: UInt64 = 1 << 20
    /// The minimum scrub rate in bytes per second.
    private static let leastRate: UInt64 = 4 << 20
    /// Seconds after which a volume that was never scrubbed is due.
    private static let firstDelay: UInt64 = 600
    /// How many seconds saved progress is kept for a volume that has not opened.
    private static let openingTime: UInt64 = 3600
    /// The average number of volumes per second that planning, and likewise saving, may visit.
    ///
    /// Both need all volumes, so they become rarer as the directory grows.
    private static let visitRate = 50

    private struct State {
        /// The saved states of volumes that have not opened yet, or `nil` before the file is read.
        var unopened: [VolumeID: ScrubState]?
        var startedAt: UInt64 = 0
        var pass: ScrubPass?
        /// The volumes that were due for a scrub at `plannedAt`, with the most urgent one last.
        var queue: [Volume] = []
        var rate = 0
        var plannedAt: UInt64 = 0
        /// The time of the next attempt, in Unix seconds, for each volume whose scrub failed.
        var retries: [VolumeID: UInt64] = [:]
        /// No volume outside the queue is due before this time.
        var nextDue = UInt64.max
        /// The minimum number of seconds between two plans or two saves; see ``visitRate``.
        var spacing: UInt64 = 0
        /// The clock of the volumes in Unix nanoseconds; `nil` until there is a volume.
        var clock: (@Sendable () -> UInt64)?
        var saved: [VolumeID: ScrubState] = [:]
        var needsSave = false
        var savedAt: UInt64 = 0
        var hasWarned = false

        var now: UInt64 { (clock?() ?? 0) / 1_000_000_000 }
    }

    /// Seconds within which every record is read.
    private let period: UInt64
    private let state = Mutex(State())
    private let isStopped = Atomic(false)
    private let counted = Atomic<UInt64>(0)

    /// Creates a scrubber; `periodSeconds` must be positive.
    package init(periodSeconds: UInt64) { period = periodSeconds }

    /// Scrubs a bounded amount of data, and returns how long to wait before the next call.
    ///
    /// Blocks. Reads are throttled to the rate needed to finish within the period, and by the
    /// maintenance rate limit. `changed` has at least the volumes that were opened or changed since
    /// the last call. `volumes` returns all open volumes of the directory, and is called only if a
    /// scrub is due or there is progress to save.
    package func step(changed: [Volume], _ volumes: () -> [Volume]) -> Duration {
        state.withLock { state in
            adopt(changed, &state)
            if state.pass == nil { begin(&state, volumes) }
            let volume = state.pass?.volume
            advance(&state)
            if let volume { note(volume, &state) }
            if state.now &- state.savedAt >= max(1, min(period / 10, 30), state.spacing) {
                state.savedAt = state.now
                if state.needsSave { save(volumes(), &state) }
            }
            return volume == nil ? .milliseconds(min(period * 50, 5000)) : .zero
        }
    }

    /// The total number of bytes scrubbed.
    package var bytesRead: UInt64 { counted.load(ordering: .relaxed) }

    /// Cancels the current step and prevents further passes.
    package func interrupt() { isStopped.store(true, ordering: .relaxed) }

    /// Saves the progress after the last step.
    ///
    /// Blocks.
    package func finish(_ volumes: [Volume]) {
        state.withLock { state in
            state.pass = nil
            state.queue = []
            save(volumes, &state)
        }
    }

    private func advance(_ state: inout State) {
        guard var pass = state.pass.take() else { return }
        let volume = pass.volume
        let known = pass.findings.count
        let start = pass.progress.position
        do throws(NeedleError) {
            let isDone = try pass.advance(bytes: Scrubber.stepBytes)
            counted.add(pass.progress.position - start, ordering: .relaxed)
            if pass.findings.count > known {
                let found = Quantity.count(pass.findings.count - known, "damaged file")
                volume.environment.logger.error("volume \(volume.id): scrub found \(found)")
            }
            guard !isDone else { return }
            let progress = pass.isOutdated ? nil : pass.progress
            volume.scrubState.withLock { $0.progress = progress }
            if progress == nil { state.queue.append(volume) } else { state.pass = pass }
        } catch {
            if case .closed = error { return }
            state.retries[volume.id] = volume.wallSeconds + max(1, min(period / 20, 3600))
            volume.environment.logger.error(
                "volume \(volume.id): scrub failed, will retry: \(error)")
        }
    }

    // MARK: The schedule

    private func begin(_ state: inout State, _ volumes: () -> [Volume]) {
        guard !isStopped.load(ordering: .relaxed) else { return }
        let age = state.now &- state.plannedAt
        let isOutdated =
            state.queue.isEmpty ? state.now >= state.nextDue : age >= min(period / 10, 60)
        if isOutdated, age >= state.spacing { plan(volumes(), &state) }
        guard let volume = state.queue.popLast() else { return }
        state.pass = ScrubPass(
            volume, from: volume.scrubState.withLock { $0.progress },
            pacer: Pacer(volume.environment.maintenance, bytesPerSecond: state.rate)
        ) { [weak self] in self?.isStopped.load(ordering: .relaxed) ?? true }
    }

    /// Queues the volumes that are due, and computes the lowest rate that meets every deadline.
    ///
    /// The volume that has gone unchecked longest is scrubbed first. A volume is due after half of
    /// the period, and its deadline is at four fifths. The remaining time allows for restarts and
    /// other maintenance.
    private func plan(_ volumes: [Volume], _ state: inout State) {
        state.queue = []
        state.nextDue = .max
        state.spacing = spacing(for: volumes)
        guard let now = volumes.first?.wallSeconds else { return }
        adopt(volumes, &state)
        state.retries = state.retries.filter { $0.value > now }
        let states = volumes.map { volume in (volume, volume.scrubState.withLock { $0 }) }
            .sorted { ($0.1.uncheckedSince ?? 0, $0.0.id) < ($1.1.uncheckedSince ?? 0, $1.0.id) }
        var bytes = UInt64(0)
        var rate = Scrubber.leastRate
        for (volume, scrub) in states where state.retries[volume.id] == nil {
            let age = now - min(scrub.uncheckedSince ?? now, now)
            let (base, size) = volume.state.withLock { ($0.generation.data.baseSize, $0.end) }
            bytes += size - min(max(scrub.progress?.position ?? 0, base), size)
            let left = period * 4 / 5 - min(age, period * 4 / 5)
            rate = max(rate, bytes / max(left, period / 10, 1))
            if now >= dueTime(of: scrub) { state.queue.append(volume) }
        }
        state.queue.reverse()
        state.rate = Int(clamping: rate)
        state.plannedAt = now
    }

    private func dueTime(of scrub: ScrubState) -> UInt64 {
        guard scrub.progress == nil else { return 0 }
        let delay = scrub.completed == nil ? min(period / 2, Scrubber.firstDelay) : period / 2
        return (scrub.uncheckedSince ?? 0) + max(delay, 1)
    }

    private func spacing(for volumes: [Volume]) -> UInt64 {
        min(UInt64(volumes.count / Scrubber.visitRate), period / 20)
    }

    /// Notes when a volume is due, and whether its progress needs saving.
    private func note(_ volume: Volume, _ state: inout State) {
        let scrub = volume.scrubState.withLock { $0 }
        state.nextDue = min(state.nextDue, max(dueTime(of: scrub), state.retries[volume.id] ?? 0))
        if state.saved[volume.id] != scrub { state.needsSave = true }
    }

    // MARK: The file

    private static func path(beside volume: Volume) -> String {
        "\(volume.paths.directory)/\(fileName)"
    }

    /// Restores the saved state of newly opened volumes.
    private func adopt(_ volumes: [Volume], _ state: inout State) {
        guard let first = volumes.first else { return }
        let now = first.wallSeconds
        if state.unopened == nil {
            let bytes = try? first.environment.disk.readFile(
                Scrubber.path(beside: first), limit: 256 << 20)
            state.unopened = ScrubState.parse(bytes ?? [])
            state.startedAt = now
            state.savedAt = now
            state.clock = first.environment.now
        }
        for volume in volumes {
            let saved = state.unopened?.removeValue(forKey: volume.id)
            volume.scrubState.withLock { scrub in
                let before = scrub
                if scrub.firstSeen == nil {
                    scrub.completed = scrub.completed ?? saved?.completed
                    scrub.progress = saved?.progress
                    scrub.period = period
                }
                // Times saved while the clock was ahead must not postpone the next pass.
                scrub.firstSeen = min(scrub.firstSeen ?? saved?.firstSeen ?? now, now)
                if (scrub.completed ?? 0) > now + period / 10 { scrub.completed = nil }
                if scrub != before { volume.changeSignal.raise() }
            }
            note(volume, &state)
        }
        if now &- state.startedAt > Scrubber.openingTime { state.unopened = [:] }
    }

    private func save(_ volumes: [Volume], _ state: inout State) {
        guard let first = volumes.first else { return }
        adopt(volumes, &state)
        state.spacing = spacing(for: volumes)
        var states = state.unopened ?? [:]
        for volume in volumes { states[volume.id] = volume.scrubState.withLock { $0 } }
        guard states != state.saved,
            states.values.contains(where: { $0.completed != nil || $0.progress != nil })
        else {
            state.saved = states
            state.needsSave = false
            return
        }
        let text = states.sorted { $0.key < $1.key }.map { $1.line(of: $0) }.joined()
        do throws(DiskError) {
            try first.environment.disk.replaceFile(
                Scrubber.path(beside: first), in: first.paths.directory, with: Array(text.utf8))
            state.saved = states
            state.needsSave = false
            state.hasWarned = false
        } catch {
            guard !state.hasWarned else { return }
            state.hasWarned = true
            first.environment.logger.warning(
                "cannot save the progress of the scrub, so a restart repeats it: \(error)")
        }
    }
}
