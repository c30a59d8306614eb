import Platform
import Locks

/// The size in bytes of an offset in an entry of SeaweedFS's `.idx` file.
///
/// Each SeaweedFS build reads only one width: four bytes in ordinary builds, five in large-disk
/// builds.
public enum OffsetWidth: Int, Sendable {
    /// Ordinary builds, whose version begins with `30GB`.
    case four = 4
    /// Large-disk builds, whose version begins with `8000GB`.
    case five = 5

    /// The maximum size of a data file with four-byte offsets.
    static let fourByteLimit: UInt64 = 1 << 35

    /// Derives the width from a SeaweedFS version string, or returns `nil` for any other string.
    public init?(version: String) {
        if version.hasPrefix("30GB ") {
            self = .four
        } else if version.hasPrefix("8000GB ") {
            self = .five
        } else {
            return nil
        }
    }

    /// The size of an `.idx` entry (key, offset and size) in bytes.
    var rowBytes: Int { rawValue + 12 }
}

/// Infers the offset width of the cluster's SeaweedFS build from local volumes and from peers.
final class OffsetWidthDetector: Sendable {
    private let state = Mutex((found: OffsetWidth?.none, told: OffsetWidth?.none))

    /// Records the width found in a volume's files.
    ///
    /// If volumes disagree, a width of four wins. A width of five is weaker evidence, because the
    /// single-line form of the settings file (`.vif`) can say five whatever the build.
    func find(_ width: OffsetWidth?) {
        guard let width else { return }
        state.withLock { if $0.found != .four { $0.found = width } }
    }

    /// Infers the width from the contents of a volume's `.idx`, unless the width is already known.
    ///
    /// This is needed because an old `.vif` may not state the width, and SeaweedFS never adds it
    /// later.
    func find(in volume: borrowing Volume.State, _ paths: VolumePaths, _ disk: any Disk) {
        let files = volume.preparation?.staleFiles ?? []
        guard width == nil, files.contains(where: { $0.hasSuffix(".idx") }),
            let index = try? LegacyIndex(
                opening: paths.foundLegacyIndex(disk), on: disk, data: volume.generation.data,
                declared: nil), index.rows > 0
        else { return }
        find(OffsetWidth(rawValue: index.width - 12))
    }

    /// Records the width that a SeaweedFS server or tool has reported.
    func tell(_ width: OffsetWidth) { state.withLock { $0.told = width } }

    /// The width, or `nil` if unknown.
    var width: OffsetWidth? { state.withLock { $0.found ?? $0.told } }
}

extension Volume {
    /// The width that SeaweedFS expects in this volume's `.idx`, or `nil` if unknown.
    package var offsetWidth: OffsetWidth? {
        // Only a large-disk build supports a volume of this size.
        if state.withLock({ $0.end }) > OffsetWidth.fourByteLimit { return .five }
        return environment.offsets.width
    }
}

extension VolumeStore {
    /// The offset width of the cluster's SeaweedFS build, or `nil` if unknown.
    package var offsetWidth: OffsetWidth? { offsets.width }

    /// Whether ``offsetWidth`` is known.
    package var knowsOffsetWidth: Bool { offsetWidth != nil }

    /// Records the width that a SeaweedFS peer reported.
    ///
    /// A width found in local volumes takes precedence.
    package func tell(_ width: OffsetWidth) { offsets.tell(width) }
}
