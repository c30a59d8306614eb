/// The replication setting of a volume, written as three digits `xyz`.
///
/// Besides the first replica, there are x in other data centers, y in other racks, and z on other
/// servers of the same rack.
public struct ReplicaPlacement: Sendable, Hashable {
    /// The number of replicas in other data centers.
    public let otherDataCenters: UInt8
    /// The number of replicas in other racks of the same data center.
    public let otherRacks: UInt8
    /// The number of replicas on other servers of the same rack.
    public let sameRack: UInt8

    /// A single replica, `000`.
    public static let single = ReplicaPlacement(stored: 0)

    /// Decodes the byte stored in the superblock: x·100 + y·10 + z.
    public init(stored byte: UInt8) {
        otherDataCenters = byte / 100
        otherRacks = byte / 10 % 10
        sameRack = byte % 10
    }

    /// Parses up to three digits, padded with zeros on the left: `1` is `001`, "" is `000`.
    public init(parsing text: String) throws(ReplicaPlacementError) {
        guard text.utf8.count <= 3, text.utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) else {
            throw ReplicaPlacementError(text: text)
        }
        let value = text.isEmpty ? 0 : Int(text) ?? 256
        guard let byte = UInt8(exactly: value) else { throw ReplicaPlacementError(text: text) }
        self.init(stored: byte)
    }

    /// Parses a setting that an operator has typed, or returns `nil` unless it has three digits.
    ///
    /// ``init(parsing:)`` would pad a shorter text, and `2` would then mean three replicas.
    package init?(threeDigits text: String) {
        guard text.utf8.count == 3, let parsed = try? Self(parsing: text) else { return nil }
        self = parsed
    }

    /// The byte stored in the superblock.
    public var stored: UInt8 { otherDataCenters * 100 + otherRacks * 10 + sameRack }

    /// The total number of replicas.
    public var copies: Int { 1 + Int(otherDataCenters) + Int(otherRacks) + Int(sameRack) }

    /// The number of members that a volume needs to take changes in an epoch.
    ///
    /// A replicated volume needs two, because a rollback of its last disk would lose them.
    package var writeQuorum: Int { min(2, copies) }

    /// The setting without its closest replica, or `nil` if that would leave a single one.
    ///
    /// It still spans several data centers, or racks, if this setting does.
    package var withOneFewer: ReplicaPlacement? {
        guard copies > 2 else { return nil }
        return ReplicaPlacement(stored: stored - (sameRack > 0 ? 1 : otherRacks > 0 ? 10 : 100))
    }
}

extension ReplicaPlacement {
    /// Returns whether replicas at `places` form a valid complete or partial placement.
    ///
    /// The setting counts replicas relative to a first replica, so each of `places` is tried as the
    /// first.
    public func allows(_ places: [(dataCenter: String, rack: String)]) -> Bool {
        places.contains { main in
            let center = places.filter { $0.dataCenter == main.dataCenter }.map(\.rack)
            let racks = center.filter { $0 != main.rack }
            let centers = places.map(\.dataCenter).filter { $0 != main.dataCenter }
            return center.count - racks.count <= Int(sameRack) + 1
                && racks.count <= Int(otherRacks) && Set(racks).count == racks.count
                && centers.count <= Int(otherDataCenters) && Set(centers).count == centers.count
        }
    }
}

extension ReplicaPlacement: CustomStringConvertible {
    /// The setting as three digits, such as `010`.
    public var description: String { "\(otherDataCenters)\(otherRacks)\(sameRack)" }
}

/// An error from parsing a replication setting.
public struct ReplicaPlacementError: Error, Equatable, Sendable, CustomStringConvertible {
    /// The invalid input.
    public let text: String

    /// The error message, in the wording that clients expect.
    public var description: String { "unexpected replication type: \(text)" }
}
