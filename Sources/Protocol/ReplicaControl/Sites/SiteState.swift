package import Model

/// A cluster's role in a mirror; see `docs/internals/mirror.md`.
///
/// A mirror is a pair of clusters, which are called sites. Each promotion begins a new generation.
/// File keys are divided into bands of equal size. Generations and bands alternate between the two
/// sides, so that the sites never use the same one, even when they cannot reach each other.
package struct SiteState: Sendable, Hashable, Codable {
    /// The roles, in the order in which they can follow each other within a generation.
    ///
    /// A role is stored as its position here, so the order must not change.
    package enum Role: String, Sendable, CaseIterable, Codable {
        case none, primary
        /// The site was the primary. It takes no changes, and serves reads only in a switchover.
        case fenced
        case standby

        package var servesClients: Bool { self == .none || self == .primary }

        /// The number that stands for the role in messages.
        package var number: UInt64 { UInt64(Role.allCases.firstIndex(of: self) ?? 0) }
    }

    /// Why a fenced site refuses a request.
    package static let fenceText = "this site is fenced: see weed mirror status"
    /// For how long a primary that has restarted holds changes, while it does not know its role.
    package static let longestHold = Duration.seconds(8)

    /// The base-2 logarithm of the number of file keys in a band.
    private static let bandBits: UInt64 = 44

    /// The random id that both sites share; 0 in a cluster that has never had a mirror.
    package var pair: UInt64 = 0
    /// The parity, 0 or 1, of the generations and key bands that this site owns.
    package var side: UInt64 = 0
    package var role = Role.none
    /// A number that each promotion raises, so that the later role of two can be told.
    package var generation: UInt64 = 0
    /// The key from which the site has assigned since it last began to serve clients.
    ///
    /// Volume servers store it, so that masters which replace lost ones can skip beyond it.
    package var firstKey: NeedleKey = 0

    package init() {}

    package func isNewer(than other: SiteState) -> Bool {
        (generation, role.number, firstKey) > (other.generation, other.role.number, other.firstKey)
    }

    /// Returns whether the two states belong to the two sides of one mirror.
    package func isPartner(of other: SiteState) -> Bool {
        role != .none && other.role != .none && pair == other.pair && side != other.side
    }

    /// Returns the first generation that this side owns above both the current one and `other`.
    package func nextGeneration(after other: UInt64 = 0) -> UInt64 {
        own(from: max(generation, other) + 1)
    }

    /// Returns the key from which a promoted site assigns, given the largest `key` that it knows
    /// of.
    ///
    /// It is the start of the first band of this side that leaves a whole band free above `key`.
    package func keyAfterJump(from key: NeedleKey) -> NeedleKey {
        max(key, own(from: max(key, firstKey) >> Self.bandBits + 2) << Self.bandBits)
    }

    /// Returns the smallest key, from `key` on, at which `count` keys fit into one band of this
    /// side.
    package func ownKey(from key: NeedleKey, count: UInt64) -> NeedleKey {
        max(key, own(from: (key &+ count) >> Self.bandBits) << Self.bandBits)
    }

    /// Returns `number` if this side owns that generation or band, and otherwise the next one.
    private func own(from number: UInt64) -> UInt64 { number + (number + side) % 2 }

    /// Returns why the site refuses a change, or `nil` if it accepts it.
    ///
    /// A mirror's copy names the `generation` that it is meant for, and a client's change names
    /// none.
    package func refusal(generation wanted: UInt64? = nil) -> String? {
        if role == .fenced { return Self.fenceText }
        guard let wanted else {
            return role.servesClients ? nil : "this site is a standby: send changes to the primary"
        }
        return wanted == generation && role != .none
            ? nil : "this site is in generation \(generation), not \(wanted)"
    }

    /// The form in which the state is stored and sent; it is empty without a mirror.
    package var words: [UInt64] {
        pair == 0 ? [] : [pair, side, role.number, generation, firstKey]
    }

    /// Decodes the result of ``words``, and returns `nil` if it is malformed.
    package init?(words: [UInt64]) {
        guard !words.isEmpty else { return }
        guard words.count == 5 else { return nil }
        pair = words[0]
        side = words[1]
        let roleNumber = words[2]
        generation = words[3]
        firstKey = words[4]
        guard pair != 0, side < 2, roleNumber < Role.allCases.count, generation < 1 << 62 else {
            return nil
        }
        role = Role.allCases[Int(roleNumber)]
    }
}
