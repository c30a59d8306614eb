package import Model

/// The name of a file of a volume that SeaweedFS has erasure-coded.
package struct UnconvertedFileName: Sendable, CustomStringConvertible {
    package enum Kind: Sendable, Hashable {
        case shard(Int)
        case index, journal, settings, checksums
        /// The kinds whose endings contain no number or id.
        case frozenIndex, frozenSettings
        /// An empty file that names the conversion for which the shards are frozen.
        case freeze(EncodingID)

        fileprivate static let fixed: [Kind] = [
            .index, .journal, .settings, .checksums, .frozenIndex, .frozenSettings,
        ]

        fileprivate var ending: String {
            switch self {
            case .shard(let number): number < 10 ? "ec0\(number)" : "ec\(number)"
            case .index: "ecx"
            case .journal: "ecj"
            case .settings: "vif"
            case .checksums: "ecsum"
            case .frozenIndex: "ecx-sealed"
            case .frozenSettings: "vif-sealed"
            case .freeze(let id): "sealed-\(Encoding.name(of: id))"
            }
        }

        package var shard: Int? { if case .shard(let number) = self { number } else { nil } }
        package var freeze: EncodingID? { if case .freeze(let id) = self { id } else { nil } }
    }

    package let volume: VolumeName
    package let kind: Kind

    package init(_ volume: VolumeName, _ kind: Kind) {
        self.volume = volume
        self.kind = kind
    }

    /// Parses a file name; the settings file of a plain volume matches too.
    package init?(_ name: String) {
        guard let dot = name.lastIndex(of: ".") else { return nil }
        let ending = name[name.index(after: dot)...]
        var kinds = Kind.fixed
        if let number = UInt8(ending.suffix(2)), number < ShardRatio.totalLimit {
            kinds.append(.shard(Int(number)))
        }
        if let id = EncodingID(ending.suffix(16), radix: 16) { kinds.append(.freeze(id)) }
        guard let kind = kinds.first(where: { $0.ending == ending }),
            let volume = VolumeName(baseName: String(name[..<dot]))
        else { return nil }
        self.init(volume, kind)
    }

    package var description: String { "\(volume).\(kind.ending)" }
}
