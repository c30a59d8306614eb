/// The terms on which a planner may use the space that servers report.
struct RoomTerms {
    /// Where a job has to stay below the level at which status warns of a disk.
    enum Headroom {
        /// The job restores protection, or an operator has asked for it.
        case nowhere
        /// The job can free space, so it may also use the disks of which status warns already.
        case whereLeft
        /// The job only moves data.
        case everywhere
    }

    var headroom = Headroom.nowhere
    /// Whether the job continues a move, and so may use most of the margin that its first job left.
    var usesMargin = false
    /// Whether the planner counts on the room that other jobs may leave when they have ended.
    var awaitsOtherJobs = false
    /// The space that the job has set aside for its later steps.
    var setAside: [RoomClaim] = []
}

extension Planner {
    /// A planner that counts on the room which other jobs may leave when they have ended.
    var afterOtherJobs: Planner { changingTerms { $0.awaitsOtherJobs = true } }

    func keeping(_ headroom: RoomTerms.Headroom, usingMargin: Bool = false) -> Planner {
        changingTerms {
            $0.headroom = headroom
            $0.usesMargin = usingMargin
        }
    }

    func settingAside(_ claims: [RoomClaim]) -> Planner { changingTerms { $0.setAside += claims } }

    private func changingTerms(_ change: (inout RoomTerms) -> Void) -> Planner {
        var terms = terms
        change(&terms)
        return Planner(map: map, conditions: conditions, scheduler: scheduler, terms: terms)
    }
}
