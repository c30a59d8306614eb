package import Model

/// The part that a cluster plays in a mirror; see `docs/design/mirror.md`.
package struct SiteState: Sendable, Hashable, Codable {
    /// The roles, in the order in which they are stored and can follow each other in a generation.
    package enum Role: String, Sendable, CaseIterable, Codable {
        case none, primary
        /// The site was the primary, and now takes changes from nobody.
        case fenced
        case standby

        package var servesClients: Bool { self == .none || self == .primary }

        fileprivate var number: UInt64 { UInt64(Role.allCases.firstIndex(of: self) ?? 0) }
    }

    /// The base-2 logarithm of the number of file keys in a band.
    private static let bandBits: UInt64 = 44

    /// The random id that both sites share; 0 in a cluster that has never had a mirror.
    package var pair: UInt64 = 0
    /// The parity, 0 or 1, of the generations and key bands that this site owns.
    package var side: UInt64 = 0
    package var role = Role.none
    package var generation: UInt64 = 0
    /// The key to which the site has last jumped, so that new masters can jump beyond it.
    package var firstKey: NeedleKey = 0

    package init() {}

    package func isNewer(than other: SiteState) -> Bool {
        (generation, role.number, firstKey) > (other.generation, other.role.number, other.firstKey)
    }

    package func isPartner(of other: SiteState) -> Bool {
        role != .none && other.role != .none && pair == other.pair && side != other.side
    }

    /// Returns the first generation of this side above both its own and `other`.
    package func nextGeneration(after other: UInt64 = 0) -> UInt64 {
        own(from: max(generation, other) + 1)
    }

    /// Returns the start of the first own band that leaves a whole band free above `key`.
    package func keyAfterJump(from key: NeedleKey) -> NeedleKey {
        max(key, own(from: max(key, firstKey) >> Self.bandBits + 2) << Self.bandBits)
    }

    /// Returns the first key from `key` on at which `count` keys lie in one band of this side.
    package func ownKey(from key: NeedleKey, count: UInt64) -> NeedleKey {
        max(key, own(from: (key &+ count) >> Self.bandBits) << Self.bandBits)
    }

    private func own(from number: UInt64) -> UInt64 { number + (number + side) % 2 }

    /// Returns why the site refuses a client's change, or a copy for `generation`, if it does.
    package func refusal(generation wanted: UInt64? = nil) -> String? {
        if role == .fenced { return "this site is fenced: see weed mirror status" }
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

    package init?(words: [UInt64]) {
        guard !words.isEmpty else { return }
        guard words.count == 5, words[0] != 0, words[1] < 2, words[2] < Role.allCases.count,
            words[3] < 1 << 62
        else { return nil }
        pair = words[0]
        side = words[1]
        role = Role.allCases[Int(words[2])]
        generation = words[3]
        firstKey = words[4]
    }
}
