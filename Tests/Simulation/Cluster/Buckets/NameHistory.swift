/// What clients have asked of one name, and what they were told.
final class NameHistory {
    /// The number of an object's content; 0 stands for no object.
    typealias Version = Int

    final class Change: CustomStringConvertible {
        enum Outcome { case acknowledged, conditionFailed, refused, unknown }

        /// The version that the change is conditional on, if any.
        let expected: Version?
        let new: Version
        let began: Ticks
        /// A change with an unknown outcome never ends.
        private(set) var ended = Ticks.max
        private(set) var outcome = Outcome.unknown

        init(expected: Version?, new: Version, began: Ticks) {
            self.expected = expected
            self.new = new
            self.began = began
        }

        func end(_ outcome: Outcome, at now: Ticks) {
            self.outcome = outcome
            if outcome != .unknown { ended = now }
        }

        var mayHaveEffect: Bool { outcome == .acknowledged || outcome == .unknown }

        fileprivate var changesNothing: Bool { outcome == .conditionFailed || expected == new }

        /// Returns whether the outcome is right for a change that met this version.
        fileprivate func fits(_ version: Version) -> Bool {
            ((expected ?? version) == version) == (outcome != .conditionFailed)
        }

        var description: String {
            "\(expected.map(String.init) ?? "any")>\(new) \(outcome) \(began)...\(ended)"
        }
    }

    struct Read {
        let version: Version
        let span: ClosedRange<Ticks>
    }

    private struct State: Hashable {
        var done: Set<Int> = []
        var version: Version = 0
    }

    var changes: [Change] = []
    var reads: [Read] = []

    /// Returns whether a read shows a change that no other, acknowledged before the read, has superseded.
    ///
    /// Only ``areReadsLinearizable`` finds a read of a change that was undone later.
    func allows(_ read: Read) -> Bool {
        let floor = changes.filter {
            $0.outcome == .acknowledged && $0.ended < read.span.lowerBound
        }.map(\.began).max()
        return (read.version == 0 && floor == nil)
            || changes.contains {
                $0.new == read.version && $0.mayHaveEffect && $0.began <= read.span.upperBound
                    && $0.ended >= floor ?? 0
            }
    }

    /// Whether the changes fit one order that respects their times, with the unknown ones where needed.
    var isLinearizable: Bool { Self.fitOneOrder(changes) }

    /// Whether the reads fit into that order too, each like a change that expects what it leaves.
    var areReadsLinearizable: Bool {
        Self.fitOneOrder(
            changes
                + reads.map { read in
                    let change = Change(
                        expected: read.version, new: read.version, began: read.span.lowerBound)
                    change.end(.acknowledged, at: read.span.upperBound)
                    return change
                })
    }

    private static func fitOneOrder(_ changes: [Change]) -> Bool {
        let known = changes.indices.filter {
            [.acknowledged, .conditionFailed].contains(changes[$0].outcome)
        }
        let unknown = changes.indices.filter { changes[$0].outcome == .unknown }
        var seen = Set<State>()
        var pending = [State()]
        while let state = pending.popLast() {
            guard seen.insert(state).inserted else { continue }
            let left = known.filter { !state.done.contains($0) }
            guard let limit = left.map({ changes[$0].ended }).min() else { return true }
            let due = left.filter { changes[$0].began <= limit }
            // What fits and changes nothing can come first in any order, which keeps the search small.
            let idle = due.filter { changes[$0].changesNothing && changes[$0].fits(state.version) }
            guard idle.isEmpty else {
                pending.append(State(done: state.done.union(idle), version: state.version))
                continue
            }
            for index in due.reversed() {
                let change = changes[index]
                var starts = [state]
                if !change.fits(state.version) {
                    // Unknown changes to the same version are interchangeable once they have begun.
                    var versions = Set<Version>()
                    starts = unknown.filter {
                        !state.done.contains($0) && changes[$0].began <= limit
                            && change.fits(changes[$0].new)
                            && versions.insert(changes[$0].new).inserted
                    }
                    .map { State(done: state.done.union([$0]), version: changes[$0].new) }
                }
                pending += starts.map {
                    State(
                        done: $0.done.union([index]),
                        version: change.outcome == .acknowledged ? change.new : $0.version)
                }
            }
        }
        return false
    }
}
