import Model
import Locks

/// A volume's scrub history and current progress, with times in Unix seconds.
struct ScrubState: Equatable {
    /// When the ``Scrubber`` first saw the volume; `nil` until it has.
    var firstSeen: UInt64?
    /// When the last complete pass began: every record has been read or written since.
    var completed: UInt64?
    var progress: ScrubPass.Progress?
    /// The time within which each volume should be scrubbed, in seconds, or 0 without periodic
    /// scrubs.
    ///
    /// This value is not persisted.
    var period: UInt64 = 0

    /// The time from which the scrub age is measured.
    var uncheckedSince: UInt64? { completed ?? firstSeen }
}

/// Formats and parses a directory's `scrub.progress` file, which has one line per volume.
///
/// The format is in `docs/internals/format.md`.
extension ScrubState {
    func line(of id: VolumeID) -> String {
        var fields: [UInt64] = [UInt64(id), firstSeen ?? 0, completed ?? 0]
        if let progress {
            fields += [
                progress.began, UInt64(progress.revision), progress.position, progress.gapEnd,
            ]
        }
        return fields.map { "\($0)" }.joined(separator: " ") + "\n"
    }

    /// Parses the file.
    ///
    /// Invalid lines are skipped, so their volumes are scrubbed again.
    static func parse(_ bytes: [UInt8]) -> [VolumeID: ScrubState] {
        var states: [VolumeID: ScrubState] = [:]
        for line in String(decoding: bytes, as: UTF8.self).split(separator: "\n") {
            let words = line.split(separator: " ")
            let fields = words.compactMap { UInt64($0) }
            guard fields.count == words.count, fields.count >= 3,
                let id = VolumeID(exactly: fields[0])
            else { continue }
            var state = ScrubState(
                firstSeen: fields[1], completed: fields[2] == 0 ? nil : fields[2])
            if fields.count >= 7, let revision = UInt16(exactly: fields[4]) {
                state.progress = ScrubPass.Progress(
                    revision: revision, position: fields[5], gapEnd: fields[6], began: fields[3])
            }
            states[id] = state
        }
        return states
    }
}

/// A volume's scrub state as reported in status and metrics.
package struct ScrubStatus: Sendable, Equatable {
    /// When the last complete scrub began, in unix seconds; `nil` before the first.
    package var scrubbedAt: UInt64?
    /// The seconds since `scrubbedAt` or, before the first scrub, since the volume was first seen.
    package var age: UInt64
    /// Whether `age` exceeds the scrub period.
    package var isOverdue: Bool
    /// The offset that the current pass has reached, or `nil` if none is in progress.
    package var position: UInt64?
}

extension Volume {
    package var scrubStatus: ScrubStatus {
        let state = scrubState.withLock { $0 }
        let now = wallSeconds
        let age = now - min(state.uncheckedSince ?? now, now)
        return ScrubStatus(
            scrubbedAt: state.completed, age: age,
            isOverdue: state.period > 0 && age > state.period,
            position: state.progress?.position)
    }

    /// The Unix second from which the scrub is overdue; `nil` without periodic scrubs.
    package var scrubDeadline: UInt64? {
        let state = scrubState.withLock { $0 }
        return state.period > 0 ? state.uncheckedSince.map { $0 &+ state.period &+ 1 } : nil
    }

    /// The current time in Unix seconds.
    var wallSeconds: UInt64 { environment.now() / 1_000_000_000 }
}
