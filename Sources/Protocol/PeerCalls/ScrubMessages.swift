package import Model
package import WireMessages

/// The depth of a scrub; the raw values are those of SeaweedFS.
package enum ScrubMode: UInt32 {
    /// Checks that every index entry points to a record.
    case index = 1
    /// Reads and verifies all data.
    case full = 2
    /// A full scrub that contacts no other server; equivalent to `full` here.
    case local = 3
    /// A full scrub through the read path; equivalent to `full` here.
    case reads = 5
}

extension VolumeServerPb_ScrubVolumeRequest {
    /// Returns the request to verify every checksum of a volume.
    package static func full(of volume: VolumeID) -> Self {
        .with {
            $0.mode = ScrubMode.full.rawValue
            $0.volumeIds = [volume]
        }
    }
}

extension VolumeServerPb_ScrubVolumeResponse {
    /// Returns the damage that was found, or `fallback` for damage that the server does not describe.
    package func problems(fallback: String) -> [String] {
        details.isEmpty && !brokenVolumeIds.isEmpty ? [fallback] : details
    }
}
