import Model

/// The addresses of a volume server, as given in lookup responses.
struct ServerLocation: Sendable, Hashable {
    var url: String
    var publicURL: String
    var dataCenter: String
    var grpcPort: Int

    /// The address for gRPC calls.
    var address: PeerAddress {
        let address = PeerAddress(url)
        return PeerAddress(host: address?.host ?? url, port: address?.port ?? 0, grpcPort: grpcPort)
    }
}

/// The volumes that were added to or removed from one server.
struct LocationChange: Sendable, Hashable {
    var server: ServerLocation
    var added: [VolumeID] = []
    var removed: [VolumeID] = []
    /// Whether the ids refer to shards of erasure-coded volumes.
    var areShards = false
}

/// The location changes that have yet to be sent to subscribed clients, in order.
///
/// Consecutive changes of the same server are merged.
struct LocationChanges: Sendable {
    private(set) var list: [LocationChange] = []

    /// Records that volumes became available on a server.
    mutating func added(
        _ ids: [VolumeID], at server: ServerLocation, areShards: Bool = false
    ) {
        if ids.isEmpty { return }
        if let last = list.last, last.server == server, last.areShards == areShards,
            last.removed.isEmpty
        {
            list[list.count - 1].added += ids
        } else {
            list.append(LocationChange(server: server, added: ids, areShards: areShards))
        }
    }

    /// Records that volumes are no longer available on a server.
    ///
    /// A removal is never merged with an addition: if one change both adds and removes a volume,
    /// clients keep the volume, even if the removal came later.
    mutating func removed(
        _ ids: [VolumeID], at server: ServerLocation, areShards: Bool = false
    ) {
        if ids.isEmpty { return }
        if let last = list.last, last.server == server, last.areShards == areShards,
            last.added.isEmpty
        {
            list[list.count - 1].removed += ids
        } else {
            list.append(LocationChange(server: server, removed: ids, areShards: areShards))
        }
    }

    /// Removes and returns all buffered changes.
    mutating func take() -> [LocationChange] {
        if list.isEmpty { return [] }
        defer { list = [] }
        return list
    }
}
