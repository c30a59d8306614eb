package import Model

/// The addresses and rules of a site, which the other site of a mirror remembers.
///
/// A takeover needs them when the site can no longer be asked.
package struct SiteProfile: Sendable, Hashable {
    /// The maximum number of bytes in ``rules``.
    private static let ruleBytesLimit = 96 << 10
    private static let masterLimit = 16

    /// The addresses that the masters advertise.
    package let masters: [PeerAddress]
    /// A line for each setting or rule that decides how the site stores files.
    package private(set) var rules: [String] = []
    /// A number other than 0 that changes with the profile.
    package private(set) var digest: UInt64 = 1

    /// Creates a profile, in which one summary line replaces all rules beyond the size limit.
    package init(masters: [PeerAddress], rules all: [String]) {
        self.masters = Array(masters.prefix(Self.masterLimit))
        var bytes = 0
        rules = Array(
            all.prefix { line in
                // The encoding takes up to four bytes besides the text.
                bytes += line.utf8.count + 4
                return bytes <= Self.ruleBytesLimit
            })
        let rest = all.dropFirst(rules.count)
        // A profile that was cut before ends in its short summary line, which must stay as it is.
        if rest.count == 1, let line = rest.first, line.utf8.count < 100 {
            rules.append(line)
        } else if !rest.isEmpty {
            rules.append(
                "\(rest.count) more rules, with the checksum \(rest.joined().stableHash)")
        }
        digest = ([masterList] + rules).joined(separator: "\n").stableHash | 1
    }

    /// The masters as a value of `-master`.
    package var masterList: String { masters.map(\.description).joined(separator: ",") }

    /// Returns the rules that `other` does not have in the same form.
    package func rules(missingIn other: SiteProfile) -> [String] {
        let known = Set(other.rules)
        return rules.filter { !known.contains($0) }
    }
}

/// What a site's masters store about their mirror besides the role.
///
/// The note only helps operators and commands; the mirror stays correct without it.
package struct SiteNote: Sendable, Hashable {
    /// The ``SiteState/pair`` to which the note belongs.
    package var pair: UInt64 = 0
    /// The other site, as last seen.
    package var partner: SiteProfile?
    /// The generation for which ``findings`` and ``largestKey`` hold.
    package var generation: UInt64 = 0
    /// The ``MirrorFindings/beyondLag`` of the last report that covered all volumes.
    package var findings = MirrorFindings()
    /// The largest key among the site's files when it was promoted by force.
    package var largestKey: NeedleKey?

    package init() {}

    /// Returns the part of the note that still holds for a site in `state`.
    package func valid(in state: SiteState) -> SiteNote {
        if pair == state.pair, generation == state.generation { return self }
        var note = SiteNote()
        note.pair = state.pair
        note.generation = state.generation
        note.partner = pair == state.pair ? partner : nil
        return note
    }

    /// Returns the note after an update that was decided while the site was in `state`.
    package func updated(in state: SiteState, _ update: (inout SiteNote) -> Void) -> SiteNote {
        // A report that a promotion has overtaken must not discard what the promotion has noted.
        guard pair != state.pair || generation <= state.generation else { return self }
        let old = valid(in: state)
        var new = old
        update(&new)
        return new == old ? self : new
    }
}
