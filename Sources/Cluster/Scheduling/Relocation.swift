internal import Model

/// The rack to which a volume moves because the racks of its members have too few servers to complete it.
///
/// Each repair or move toward it fills one more place there, so the same rack is chosen again for the next one.
struct Relocation {
    let replication: ReplicaPlacement
    /// The rack of the first replica.
    let main: Location

    /// `nil` if servers of `pool` can complete the placement where it is, or nowhere.
    ///
    /// Only a volume whose members are all being drained may leave their data centers.
    init?(_ replication: ReplicaPlacement, members: [Location], pool: [Location], isDrained: Bool) {
        guard !replication.canComplete(members, from: pool) else { return nil }
        let possible = (members + pool).filter {
            replication.fit(members + pool, main: $0) == replication.copies
        }
        let near = possible.filter { main in members.contains { $0.dataCenter == main.dataCenter } }
        let nearest = (near.isEmpty && isDrained ? possible : near).max {
            replication.fit(members, main: $0) < replication.fit(members, main: $1)
        }
        guard let nearest else { return nil }
        (self.replication, main) = (replication, nearest)
    }

    /// How many of the places around the new rack these servers fill.
    func fit(_ servers: [Location]) -> Int { replication.fit(servers, main: main) }

    /// Whether a replica in `place` would fill one more of them.
    func wants(_ place: Location, beside staying: [Location]) -> Bool {
        fit(staying + [place]) > fit(staying)
    }
}
