import Model
import Needles

/// The replicas of one volume in the directories of an export; every call blocks.
struct DiskReplicas {
    /// The replicas to read, the best first.
    let usable: [VolumeOnDisk]
    /// Why a newer replica may be missing.
    let doubt: String?

    /// Finds the current ones among `all`; if `isForced`, stale ones stand in for unreadable ones.
    init(_ all: [VolumeOnDisk], isForced: Bool) {
        guard all.count > 1 || all[0].replicaFile(lastAppend: .max)?.isLone == false else {
            usable = all
            doubt = nil
            return
        }
        let opened: [ReadOnlyVolume?] = all.map { try? $0.openReadOnly() }
        let replicas = zip(all, opened).map { replica, volume in
            ReplicaChoice.Replica(
                file: replica.replicaFile(lastAppend: volume?.lastAppend ?? .max),
                lastAppend: volume?.lastAppend ?? 0, isIntact: volume?.hasUnknownLoss == false)
        }
        let choice = ReplicaChoice(among: replicas) { indexes in
            let sums: [Int?] = indexes.map { opened[$0].flatMap(Self.sumOfFiles) }
            return sums.allSatisfy { $0 != nil && $0 == sums[0] }
        }
        let isReadable = choice.current.contains { opened[$0] != nil }
        let stale = all.indices.filter { !choice.current.contains($0) }
        usable = (choice.current + (isForced && !isReadable ? stale : [])).map { all[$0] }
        // The error of an unreadable replica, such as an encoded one, says more than a doubt.
        guard isReadable else {
            doubt = isForced && !stale.isEmpty ? "no current replica can be read" : nil
            return
        }
        let best = all[choice.current[0]].dataPath
        doubt = choice.doubt.map { doubt -> String in
            switch doubt {
            case .absentPeers(let peers):
                "\(best) had other replicas on \(peers.listed()), and -dir lacks some"
            case .unknownPeers: "\(best) is an unfinished copy, or its .replica file is damaged"
            case .unordered: "the replicas differ, and nothing shows that \(best) is the newest"
            }
        }
    }

    /// Returns a hash of the live files that does not depend on their order, or `nil` after damage.
    private static func sumOfFiles(in volume: ReadOnlyVolume) -> Int? {
        var sum: Int? = 0
        do {
            try volume.scan(includingObsolete: false) { item in
                guard case .file(let needle, _) = item else {
                    sum = nil
                    return false
                }
                var hasher = Hasher()
                hasher.combine([needle.id, UInt64(needle.cookie), UInt64(needle.checksum)])
                sum = sum.map { $0 &+ hasher.finalize() }
                return true
            }
        } catch {
            return nil
        }
        return sum
    }
}
