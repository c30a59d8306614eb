/// Decides how many volumes one growth creates.
enum GrowthRule {
    /// Returns the number of volumes to create: the default, reduced if the cluster is short of
    /// capacity.
    ///
    /// `free` is the number of replicas that the cluster still has room for. `others` is the number
    /// of other layouts, for which some of that room is left.
    static func volumes(copies: Int, free: Int, others: Int = 0) -> Int {
        max(1, min(volumes(copies: copies), free / (4 + others) / copies))
    }

    /// Returns how many volumes to add to the `roomy` ones, if the uploads would keep `busy` ones busy.
    ///
    /// The volumes at most double, and end at one replica in each of the `directories`. Those beyond
    /// the default number leave half of the free slots to other layouts and to repairs.
    static func additions(toRoomy roomy: Int, busy: Int, copies: Int, directories: Int, free: Int)
        -> Int
    {
        let usual = volumes(copies: copies)
        let affordable = usual + (free / copies + roomy - usual) / 2
        let wanted = min(busy, directories / copies, affordable)
        return wanted > usual ? max(0, min(wanted - roomy, max(roomy, usual))) : 0
    }

    /// Returns the most volumes that the rest of a quota can fill, and at least one.
    static func volumes(toHold bytes: UInt64?, each size: UInt64) -> Int {
        bytes.map { max(1, Int(clamping: $0 / max(1, size))) } ?? .max
    }

    /// Returns the default count for volumes with `copies` replicas.
    static func volumes(copies: Int) -> Int {
        switch copies {
        case 1: 7
        case 2: 6
        case 3: 3
        default: 1
        }
    }
}
