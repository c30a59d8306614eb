/// How often each situation came up; a simulation that never meets one proves nothing about it.
struct MastersCoverage: CustomStringConvertible {
    var runs = 0
    var elections = 0
    var stepDowns = 0
    var commands = 0
    var acknowledged = 0
    var uncertain = 0
    var keysGiven = 0
    var windows = 0
    var volumesAllocated = 0
    var repeatedRequests = 0
    var crashes = 0
    var inFlightKept = 0
    var inFlightLost = 0
    var pauses = 0
    var partitions = 0
    var oneWayPartitions = 0
    var slowDisks = 0
    var slowSpells = 0
    var slowFailovers = 0
    var truncations = 0
    var membershipsReverted = 0
    var changes = 0
    var changesRefused = 0
    var promotions = 0
    var removals = 0
    var transfers = 0
    var snapshotsSent = 0
    var snapshotsInstalled = 0
    var snapshotsDuringChange = 0
    var compactions = 0
    var staleAcknowledgements = 0
    var removedTold = 0
    var leaderGone = 0
    var deposedStillGiving = 0
    var permanentFaultsAtEnd = 0
    var ambushes = 0
    var leadersIsolated = 0
    var hastyChanges = 0
    var unreachable = 0
    var deafAtEnd = 0
    var muteAtEnd = 0
    var linkCutAtEnd = 0
    var restartsInQuiet = 0
    var stuckPreCandidates = 0
    // of whole masters
    var wholeRuns = 0
    var pledges = 0
    var pledgesResumed = 0
    var pledgesWithoutTheirMaker = 0
    var joins = 0
    var joinsResumed = 0
    var newcomers = 0
    var disksFull = 0
    var disksBroken = 0
    var logsRefused = 0
    var disksReplaced = 0
    var backupsRestored = 0
    var regressionsSeen = 0
    var addressesSwapped = 0
    var clocksJumped = 0
    var removedIdle = 0

    var description: String {
        Mirror(reflecting: self).children.map { "\($0.label ?? "") \($0.value)" }
            .joined(separator: ", ")
    }

    /// Situations that never came up.
    var missing: [String] {
        Mirror(reflecting: self).children.compactMap {
            $0.value as? Int == 0 ? $0.label : nil
        }
    }

    mutating func add(_ other: MastersCoverage) {
        for path in MastersCoverage.counts { self[keyPath: path] += other[keyPath: path] }
    }

    private static var counts: [WritableKeyPath<MastersCoverage, Int>] {
        [
            \.runs, \.elections, \.stepDowns, \.commands, \.acknowledged, \.uncertain, \.keysGiven,
            \.windows, \.volumesAllocated, \.repeatedRequests, \.crashes,
            \.inFlightKept, \.inFlightLost, \.pauses, \.partitions, \.oneWayPartitions,
            \.slowDisks, \.truncations, \.membershipsReverted, \.changes, \.changesRefused,
            \.promotions, \.removals, \.transfers, \.snapshotsSent, \.snapshotsInstalled,
            \.snapshotsDuringChange, \.compactions, \.staleAcknowledgements, \.removedTold,
            \.leaderGone, \.deposedStillGiving, \.permanentFaultsAtEnd, \.ambushes,
            \.leadersIsolated, \.hastyChanges, \.unreachable, \.deafAtEnd, \.muteAtEnd,
            \.linkCutAtEnd, \.restartsInQuiet, \.stuckPreCandidates, \.wholeRuns, \.pledges,
            \.pledgesResumed, \.pledgesWithoutTheirMaker, \.joins, \.joinsResumed, \.newcomers,
            \.disksFull, \.disksBroken, \.logsRefused, \.disksReplaced, \.backupsRestored,
            \.regressionsSeen, \.addressesSwapped, \.clocksJumped, \.removedIdle,
            \.slowSpells, \.slowFailovers,
        ]
    }
}
