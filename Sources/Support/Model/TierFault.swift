/// Why a replica of a tiered volume cannot confirm that its objects are readable.
///
/// The enum is indirect, because the leader keeps an optional one for every replica, which should
/// be small.
package indirect enum TierFault: Sendable, Hashable, CustomStringConvertible {
    /// The replica has just been opened, and has not checked its objects yet.
    case unchecked
    case unreachable(String)
    /// The store lacks an object, or has returned other bytes than it was given.
    case lost(String)

    /// Decodes a ``code``; 0 stands for no fault.
    package init?(code: UInt32, _ text: String) {
        switch code {
        case 0: return nil
        case 1: self = .unchecked
        case 3: self = .lost(text)
        default: self = .unreachable(text)
        }
    }

    /// The number by which a heartbeat names the fault.
    package var code: UInt32 {
        switch self {
        case .unchecked: 1
        case .unreachable: 2
        case .lost: 3
        }
    }

    package var isLoss: Bool { if case .lost = self { true } else { false } }

    package var description: String {
        switch self {
        case .unchecked: "its objects are being checked"
        case .unreachable(let text), .lost(let text): text
        }
    }
}
