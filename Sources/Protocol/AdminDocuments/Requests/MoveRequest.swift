package import Model

/// The move of a replica that an operator asks for, as a command sends it to `/vol/move`.
package struct MoveRequest: Sendable, Hashable {
    package let volume: VolumeID
    /// The server that loses the replica, which a volume with one replica need not name.
    package let source: String?
    /// The server that gets the replica, or `nil` to let the leader choose.
    package let target: String?

    package init(_ volume: VolumeID, from source: String?, to target: String?) {
        self.volume = volume
        self.source = source
        self.target = target
    }

    package init<Query: QueryParameters>(_ query: Query) throws(Query.Failure) {
        self.init(try query.volumeID(), from: query.text("source"), to: query.text("target"))
    }

    package var query: [(String, String)] {
        givenParameters(["volumeId": "\(volume)", "source": source, "target": target])
    }
}
