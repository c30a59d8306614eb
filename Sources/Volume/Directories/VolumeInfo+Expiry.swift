import Model
import Platform

extension VolumeInfo {
    /// When the volume expires; `nil` if it has no TTL or is empty.
    var expiry: VolumeExpiry? {
        let superBlockBytes: UInt64 = 8
        guard size > superBlockBytes, modifiedAtSecond > 0 else { return nil }
        return VolumeExpiry(ttl: ttl.seconds, lastWrite: modifiedAtSecond)
    }
}
