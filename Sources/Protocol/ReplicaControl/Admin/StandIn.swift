package import Model

/// An entry that shows SeaweedFS's tools data which their messages cannot describe.
///
/// It is listed as SeaweedFS's shards of a volume without files. Under the real id, `volume.fsck`
/// would skip the volume, and `ec.encode` would take its replicas for leftovers.
package enum StandIn {
    private static let firstID: VolumeID = 4_000_000_000
    private static let count: VolumeID = 100_000_000

    /// Returns the id of a volume's stand-in, which ends with the digits of the volume's id.
    package static func id(for volume: VolumeID) -> VolumeID { firstID + volume % count }

    /// Returns whether an id is in the range of the stand-ins.
    package static func owns(_ id: VolumeID) -> Bool { (firstID..<firstID + count).contains(id) }
}
