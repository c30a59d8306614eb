import Needles
import ReplicaControl

/// Decides from their replica files which replicas of a volume are current, without any master.
///
/// The replicas with the newest stored epoch have every change up to that epoch. A later one is
/// ruled out only if all members of that epoch are there, because an absent one may have gone on.
struct ReplicaChoice {
    /// What is known of a replica on a disk.
    struct Replica {
        var file: ReplicaFile?
        /// The append time of the newest record.
        var lastAppend: UInt64 = 0
        var isIntact = true
    }

    /// Why the best replica may lack acknowledged changes.
    enum Doubt: Equatable {
        /// Some of the other replicas, which were on these servers, are not there.
        case absentPeers([String])
        /// The replica is an unfinished copy, or its replica file is unreadable.
        case unknownPeers
        /// The replicas differ, and their epochs do not say which is the newest.
        case unordered
    }

    /// The indexes of the replicas that no other is known to be ahead of, the best first.
    private(set) var current: [Int] = []
    private(set) var doubt: Doubt?

    /// Chooses among `all`; `areEqual` compares the files of replicas, which may take long.
    init(among all: [Replica], areEqual: ([Int]) -> Bool) {
        // A copy that was never active has acknowledged nothing.
        let active = all.indices.filter { all[$0].file?.wasActive != false }
        let ranked = active.filter { all[$0].file?.hasProvenEpoch == true }
        let unranked = active.filter { !ranked.contains($0) }
        let epochs = Self.newestEpochs(of: ranked, in: all)
        let complete = epochs.filter(\.isComplete)
        // A replica without known peers may have been the only one, whatever the others say.
        let mayStandAlone = unranked.contains { all[$0].file?.isLone ?? true }
        if active.isEmpty {
            current = Array(all.indices)
            doubt = .unknownPeers
        } else if complete.count == 1, !mayStandAlone {
            // A later catalog would have given these replicas its own epochs.
            current = complete[0].members
        } else if epochs.count == 1, unranked.isEmpty {
            current = epochs[0].members
            doubt = .absentPeers(all[current[0]].file?.peers ?? [])
        } else {
            current = epochs.flatMap(\.members) + unranked
            let lists: [[String]] = current.compactMap { all[$0].file?.peers }
            let peers = lists.max { $0.count < $1.count } ?? []
            if current.count > 1, !areEqual(current) {
                doubt = .unordered
            } else if Self.countDisks(current, in: all) <= peers.count {
                doubt = .absentPeers(peers)
            } else if current.allSatisfy({ all[$0].file?.directory == 0 }) {
                doubt = .unknownPeers
            }
        }
        // Members of one epoch differ only by unacknowledged changes, unless one is an earlier
        // snapshot of a disk. The one with the later record is right in both cases.
        func rank(_ index: Int) -> (Int, UInt64, Int) {
            (all[index].isIntact ? 1 : 0, all[index].lastAppend, -index)
        }
        current.sort { rank($0) > rank($1) }
    }

    /// Returns for each catalog the replicas of its newest epoch, and whether no member is absent.
    private static func newestEpochs(of ranked: [Int], in all: [Replica])
        -> [(members: [Int], isComplete: Bool)]
    {
        // Within one catalog its id cancels out, and another catalog's gives a huge difference.
        func lead(of one: Int, over other: Int) -> Int64 {
            Int64(bitPattern: (all[one].file?.epoch ?? 0) &- (all[other].file?.epoch ?? 0))
        }
        func peerCount(_ index: Int) -> Int { all[index].file?.peers.count ?? 0 }
        var catalogs: [[Int]] = []
        for index in ranked {
            let known = catalogs.firstIndex { lead(of: index, over: $0[0]).magnitude < epochLimit }
            if let known { catalogs[known].append(index) } else { catalogs.append([index]) }
        }
        return catalogs.map { replicas -> (members: [Int], isComplete: Bool) in
            let members = replicas.filter { own in
                replicas.allSatisfy { lead(of: own, over: $0) >= 0 }
            }
            // A member that has stored the epoch, but missed its activation, names earlier peers.
            let peers = members.map(peerCount).max() ?? 0
            // A power cut can also have kept the epoch from a member's disk. Its number of peers
            // tells that member from one that the epoch has excluded.
            let interrupted = replicas.filter {
                lead(of: members[0], over: $0) == 1 && peerCount($0) == peers
            }
            return (members, countDisks(members + interrupted, in: all) > peers)
        }
    }

    /// Counts the replicas, and the copies of one directory only once.
    private static func countDisks(_ replicas: [Int], in all: [Replica]) -> Int {
        let directories = replicas.map { all[$0].file?.directory ?? 0 }
        let known = directories.filter { $0 != 0 }
        return Set(known).count + (directories.count - known.count)
    }
}

extension ReplicaFile {
    /// Whether the epoch says which changes the replica has, which it does not in compatibility mode.
    fileprivate var hasProvenEpoch: Bool { epoch != 0 && (hasUsedEpochs || peers.isEmpty) }

    /// Whether the file is readable, and names no other replica.
    var isLone: Bool { directory != 0 && wasActive && peers.isEmpty }
}
