import Model
import Needles
import Platform

extension VolumeInfo {
    /// When the volume expires; `nil` if it has no TTL or is empty.
    var expiry: VolumeExpiry? {
        let superBlockBytes: UInt64 = 8
        guard size > superBlockBytes, modifiedAtSecond > 0 else { return nil }
        return VolumeExpiry(ttl: ttl.seconds, lastWrite: modifiedAtSecond)
    }
}

extension Volume {
    /// Returns the expiry by the volume's ``info``, unless a flipped bit may have caused it.
    func expiry(by info: VolumeInfo) -> VolumeExpiry? {
        info.expiry.flatMap { confirmedTTL.isNone ? nil : $0 }
    }
}
