import Model

/// The rack that a volume moves to when its current racks have too few servers for its replication
/// setting.
///
/// The rack that needs the fewest new replicas is chosen. The choice need not be stored: after each
/// repair or move, the chosen rack needs even fewer new replicas, so the next job chooses it again.
struct Relocation {
    let replication: ReplicaPlacement
    /// The chosen rack, which serves as the "same rack" of the replication setting.
    let main: Location

    /// Chooses a rack, or returns `nil` if the volume need not move or no rack would work.
    ///
    /// `pool` has the locations of the servers that can receive a replica. The rack must be in a
    /// data center that already has a member. If no rack there works, any data center is allowed if
    /// all members are being drained (`isDrained`), or if the setting or the members span data
    /// centers anyway, as they can after a decode.
    init?(_ replication: ReplicaPlacement, members: [Location], pool: [Location], isDrained: Bool) {
        guard !replication.canComplete(members, from: pool) else { return nil }
        let possible = (members + pool).filter {
            replication.fit(members + pool, main: $0) == replication.copies
        }
        let near = possible.filter { main in members.contains { $0.dataCenter == main.dataCenter } }
        let isScattered = Set(members.map(\.dataCenter)).count > 1
        let mayLeave = isDrained || isScattered || replication.otherDataCenters > 0
        let nearest = (near.isEmpty && mayLeave ? possible : near).max {
            replication.fit(members, main: $0) < replication.fit(members, main: $1)
        }
        guard let nearest else { return nil }
        self.replication = replication
        main = nearest
    }

    /// Returns how many replicas on `servers` would count toward the placement around the chosen
    /// rack.
    func fit(_ servers: [Location]) -> Int { replication.fit(servers, main: main) }

    /// Returns whether the new placement needs a replica at `place`, given that the replicas at
    /// `staying` remain.
    func wants(_ place: Location, beside staying: [Location]) -> Bool {
        fit(staying + [place]) > fit(staying)
    }
}
