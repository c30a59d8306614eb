internal import Model

/// The rack that a volume moves to when its current racks have too few servers for its replication.
///
/// The choice is not stored. Each repair or move improves the fit of the chosen rack, so the next
/// job chooses the same rack again.
struct Relocation {
    let replication: ReplicaPlacement
    /// The rack of the first replica.
    let main: Location

    /// Returns `nil` if `pool` can complete the current placement, or if no rack would work.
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

    /// Returns how many replica positions of the new placement these servers fill.
    func fit(_ servers: [Location]) -> Int { replication.fit(servers, main: main) }

    /// Returns whether a replica in `place` would fill another position of the new placement.
    func wants(_ place: Location, beside staying: [Location]) -> Bool {
        fit(staying + [place]) > fit(staying)
    }
}
