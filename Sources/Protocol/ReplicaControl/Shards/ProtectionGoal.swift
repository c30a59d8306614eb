package import Model

/// The largest part of the cluster whose loss an encoded volume must survive.
///
/// The raw values are stored, and the descriptions are part of the API.
package enum FailureDomain: UInt8, Sendable, CaseIterable, Comparable, CustomStringConvertible {
    case server = 0
    case rack = 1
    case dataCenter = 2

    /// Creates the largest domain whose loss a replication setting survives.
    package init(_ replication: ReplicaPlacement) {
        self =
            replication.otherDataCenters > 0
            ? .dataCenter : replication.otherRacks > 0 ? .rack : .server
    }

    package init?(parsing text: String) {
        guard let domain = Self.allCases.first(where: { $0.description == text }) else {
            return nil
        }
        self = domain
    }

    package var description: String {
        switch self {
        case .server: "server"
        case .rack: "rack"
        case .dataCenter: "dataCenter"
        }
    }

    /// The name in a sentence.
    package var noun: String { self == .dataCenter ? "data center" : description }

    package static func < (one: FailureDomain, other: FailureDomain) -> Bool {
        one.rawValue < other.rawValue
    }
}

/// What an operator has asked of an encoded or degraded volume; its members store it, to outlive
/// the masters.
package struct ProtectionGoal: Sendable, Hashable {
    package let domain: FailureDomain
    /// The replication setting that a decode restores, or that a degraded volume wants.
    package let plainReplication: ReplicaPlacement

    package init(_ domain: FailureDomain, plainReplication: ReplicaPlacement) {
        self.domain = domain
        self.plainReplication = plainReplication
    }

    /// The form in messages and `.replica` files, where 0 means no goal.
    package var stored: UInt16 {
        UInt16(domain.rawValue + 1) << 8 | UInt16(plainReplication.stored)
    }

    package init?(stored: UInt16) {
        guard let domain = FailureDomain(rawValue: UInt8(stored >> 8) &- 1) else { return nil }
        self.init(domain, plainReplication: ReplicaPlacement(stored: UInt8(stored & 255)))
    }
}
