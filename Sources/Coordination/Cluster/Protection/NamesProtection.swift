package import Allocation
package import Model

/// Decides which replication setting a bucket's names need, at its creation and ever after.
///
/// No object can be read without its name, so the names span as many servers, racks and data
/// centers as any data volume. The thin replicas of an encoded volume stand for its shards.
package struct NamesProtection {
    /// Uploads can go to other data volumes while a server is down, but the names then need a third replica.
    private static let availableCopies = 3

    /// The settings of the existing data volumes.
    private let stored: [ReplicaPlacement]
    /// Those, and the setting that the next data volume gets.
    private let all: [ReplicaPlacement]
    /// The number of replicas that the names get if the servers allow it.
    let copies: Int
    /// The most replicas that any of ``all`` has in other data centers, and in other racks or those.
    private let centers, spread: Int

    /// Describes a new bucket, whose data is going to have this setting.
    package init(forData next: ReplicaPlacement) { self.init([], next: next) }

    /// Describes an existing bucket; `defaultReplication` is that of the masters.
    package init(of bucket: BucketName, in catalog: Catalog, defaultReplication: ReplicaPlacement) {
        self.init(
            Array(catalog.buckets[bucket].dataForms.keys),
            next: catalog.rules.rule(for: bucket.dataCollection)?.replication ?? defaultReplication)
    }

    private init(_ forms: [BucketTable.DataForm], next: ReplicaPlacement) {
        stored = forms.map(\.replication)
        all = stored + [next]
        let most = all.reduce(1) { max($0, $1.copies) }
        // Tiered data outlasts all servers, whatever its setting.
        let isRedundant = most > 1 || forms.contains(where: \.isTiered)
        copies = isRedundant ? max(most, Self.availableCopies) : 1
        centers = all.reduce(0) { max($0, Int($1.otherDataCenters)) }
        spread = all.reduce(0) { max($0, Int($1.otherDataCenters + $1.otherRacks)) }
    }

    /// Returns the setting of a data volume that survives a loss which names with `setting` do not.
    package func strongerData(than setting: ReplicaPlacement) -> ReplicaPlacement? {
        stored.filter { !setting.covers($0) }.max {
            ($0.copies, $0.stored) < ($1.copies, $1.stored)
        }
    }

    /// The most replicas that an existing data volume has.
    var storedCopies: Int { stored.reduce(1) { max($0, $1.copies) } }

    /// Returns whether names with `setting` survive whatever the present and the next data do.
    func isCovered(by setting: ReplicaPlacement) -> Bool { all.allSatisfy(setting.covers) }

    /// Returns the data centers, racks and replicas that a setting lacks, in order of importance.
    func shortfall(of setting: ReplicaPlacement) -> (Int, Int, Int) {
        (
            max(0, centers - Int(setting.otherDataCenters)),
            max(0, spread - Int(setting.otherDataCenters + setting.otherRacks)),
            max(0, copies - setting.copies)
        )
    }

    /// Returns the settings that cover `least` and have no needless replica, the best first.
    ///
    /// Among equals, the names stay in one rack if the data does, and otherwise spread out. They
    /// never enter a second data center on their own, because each change would wait for it.
    func settings(covering least: ReplicaPlacement) -> [ReplicaPlacement] {
        let most = max(copies, least.copies)
        let mayLeaveCenter = centers > 0 || least.otherDataCenters > 0
        func preference(_ setting: ReplicaPlacement) -> Int {
            Int(setting.stored) * (spread == 0 ? 1 : -1)
        }
        return (least.stored...UInt8.max).map(ReplicaPlacement.init(stored:)).filter {
            $0.copies <= most && $0.covers(least) && (mayLeaveCenter || $0.otherDataCenters == 0)
        }.sorted {
            let one = shortfall(of: $0)
            let other = shortfall(of: $1)
            return one == other ? preference($0) < preference($1) : one < other
        }
    }

    /// The settings for the names of a new bucket, the best first; the last is that of its data.
    package var initialSettings: [ReplicaPlacement] {
        let data = all[all.count - 1]
        return settings(covering: data).filter {
            $0.otherRacks >= data.otherRacks && $0.sameRack >= data.sameRack
        }
    }
}
