internal import Platform
internal import Synchronization

/// Bytes of an offset in the index rows of the original.
///
/// Each of its builds has one width, and reads no rows of the other: the ordinary ones have four, those
/// called large-disk five.
public enum OffsetWidth: Int, Sendable {
    /// Ordinary builds, whose version begins with `30GB`.
    case four = 4
    /// Large-disk builds, whose version begins with `8000GB`.
    case five = 5

    /// Where the data files end whose offsets fit into four bytes.
    static let fourByteLimit: UInt64 = 1 << 35

    /// The build that a version text names; `nil` for one that is not the original's.
    public init?(version: String) {
        if version.hasPrefix("30GB ") {
            self = .four
        } else if version.hasPrefix("8000GB ") {
            self = .five
        } else {
            return nil
        }
    }

    /// Bytes of an index row: key, offset, size.
    var rowBytes: Int { rawValue + 12 }
}

/// What the volumes of a store, and the servers around it, tell of the original's build.
final class KnownOffsets: Sendable {
    private let state = Mutex((found: OffsetWidth?.none, told: OffsetWidth?.none))

    /// Takes what a `.vif` says.
    ///
    /// Four counts more than five, which the first release of this program wrote whatever build there was.
    func find(_ width: OffsetWidth?) {
        guard let width else { return }
        state.withLock { if $0.found != .four { $0.found = width } }
    }

    /// Looks at the rows that lie beside a volume, while nothing else tells: the original does not write a
    /// `.vif` anew that names no width.
    func find(in volume: borrowing Volume.State, _ paths: VolumePaths, _ disk: any Disk) {
        let files = volume.preparation?.staleFiles ?? []
        guard width == nil, files.contains(where: { $0.hasSuffix(".idx") }),
            let index = try? LegacyIndex(
                opening: paths.foundLegacyIndex(disk), on: disk, data: volume.generation.data,
                declared: nil), index.rows > 0
        else { return }
        find(OffsetWidth(rawValue: index.width - 12))
    }

    /// Takes what a server or a tool of the original says of itself.
    func tell(_ width: OffsetWidth) { state.withLock { $0.told = width } }

    /// The width; `nil` while nothing tells.
    var width: OffsetWidth? { state.withLock { $0.found ?? $0.told } }
}

extension Volume {
    /// The width in which a server of the original reads this volume's index; `nil` when nothing tells.
    var offsetWidth: OffsetWidth? {
        // no other build can have such a volume
        if state.withLock({ $0.end }) > OffsetWidth.fourByteLimit { return .five }
        return environment.offsets.width
    }
}

extension VolumeStore {
    /// The original's build, from its volumes that are or were here, or because it was told; `nil` when nothing
    /// tells.
    public var offsetWidth: OffsetWidth? { offsets.width }

    /// Whether the original's build is known.
    public var knowsOffsetWidth: Bool { offsetWidth != nil }

    /// Says which build of the original there is in the cluster; what its volumes here say counts more.
    public func tell(_ width: OffsetWidth) { offsets.tell(width) }
}
