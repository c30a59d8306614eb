internal import Model

/// Compares volumes of two sides, one after the other.
struct Comparison {
    let left: any ComparedSide
    let right: any ComparedSide
    let progress: ComparisonProgress

    /// Files that are asked for at once.
    static let parallel = 32

    /// Compares the files of a volume that both sides have.
    ///
    /// What the lists do not settle is looked at, so a file that changed meanwhile is no difference.
    func compare(_ volume: VolumeName) throws(CommandFailure) {
        let (one, other) = (try FileListing(), try FileListing())
        try left.list(volume, in: one, progress)
        try right.list(volume, in: other, progress)
        var pairs = ListingPairs(one, other)
        var same = 0
        func isOpen(_ pair: ListingPairs.Pair) -> Bool {
            let isSame =
                pair.left?.state == .known && pair.right?.state == .known
                && FoundFile(pair.left) == FoundFile(pair.right)
            if isSame { same += 1 }
            return !isSame && (pair.left?.live ?? pair.right?.live) != nil
        }
        while let open = try pairs.next(where: isOpen) { try look(at: open, in: volume) }
        progress.compared(same)
    }

    private func look(at pairs: [ListingPairs.Pair], in volume: VolumeName) throws(CommandFailure) {
        guard !pairs.isEmpty else { return }
        let (left, right, progress) = (left, right, progress)
        let lost = try Work.run { () async throws(CommandFailure) -> String? in
            var lost: String?
            await Work.inOrder(pairs, parallel: Comparison.parallel) { pair in
                async let one = left.look(pair.key, in: volume, listed: pair.left?.live, progress)
                async let other = right.look(
                    pair.key, in: volume, listed: pair.right?.live, progress)
                let first = await one
                let second = await other
                return (pair.key, first, second)
            } deliver: { key, one, other in
                for found in [one, other] where lost == nil {
                    if case .unreachable(let why) = found { lost = why }
                }
                guard lost == nil else { return }
                if one == other { return progress.compared(one == .missing ? 0 : 1) }
                if case .there(let cookie, _, 1...) = one, case .there(let theirs, _, 1...) = other,
                    cookie != theirs
                {
                    progress.collide()
                }
                progress.differs(
                    Comparison.text(volume, key, (left.name, one), (right.name, other)))
            }
            return lost
        }
        if let lost { throw CommandFailure("volume \(volume): \(lost)") }
    }

    /// What to say of a file that is not the same on both sides.
    static func text(
        _ volume: VolumeName, _ key: NeedleKey, _ left: (name: String, file: FoundFile),
        _ right: (name: String, file: FoundFile)
    ) -> String {
        let sides = [left, right]
        var cookie: UInt32 = 0
        for case .there(let found, _, _) in sides.map(\.file) { cookie = found }
        let id = "\(FileID(volume: volume.id, key: key, cookie: cookie))"
        for side in sides {
            if case .unreadable(let why) = side.file {
                return "\(id) cannot be read on \(side.name): \(why)"
            }
        }
        if let side = sides.first(where: { $0.file == .missing }) {
            return "\(id) is not on \(side.name)"
        }
        let facts = sides.map { side in
            guard case .there(let cookie, let checksum, let size) = side.file else { return "" }
            return
                "checksum \(Comparison.hex(checksum)), cookie \(Comparison.hex(cookie)) and size "
                + "\(size) on \(side.name)"
        }
        return "\(id) differs: \(facts.joined(separator: "; "))"
    }

    private static func hex(_ number: UInt32) -> String {
        let digits = String(number, radix: 16)
        return String(repeating: "0", count: 8 - digits.count) + digits
    }
}
