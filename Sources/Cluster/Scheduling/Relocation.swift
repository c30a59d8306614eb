internal import Model

/// The rack that a volume moves to when its current racks have too few servers for its replication.
///
/// The choice is not stored. The rack that needs the fewest new replicas wins, and each repair or
/// move toward that rack lowers its count, so the next job chooses the same rack.
struct Relocation {
    let replication: ReplicaPlacement
    /// The chosen rack, to which the digits of the replication setting are relative.
    let main: Location

    /// Chooses a rack, or returns `nil` if the volume need not move or no rack would work.
    ///
    /// `pool` has the locations of the servers that can receive a replica. The rack must be in a
    /// member's data center, unless `isDrained` says that all members are being drained.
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

    /// Returns how many of the replicas that the new placement requires these servers provide.
    func fit(_ servers: [Location]) -> Int { replication.fit(servers, main: main) }

    /// Returns whether the new placement needs a replica in `place`, in addition to `staying`.
    func wants(_ place: Location, beside staying: [Location]) -> Bool {
        fit(staying + [place]) > fit(staying)
    }
}
