public import WireMessages

extension VolumeServerPb_ReadAllNeedlesResponse {
    /// The file's uncompressed size, read from the gzip trailer if necessary.
    public var fileSize: UInt64 {
        guard dataSize == 0 else { return dataSize }
        guard needleBlobCompressed, needleBlob.count >= 4 else { return UInt64(needleBlob.count) }
        return needleBlob.suffix(4).reversed().reduce(0) { $0 << 8 | UInt64($1) }
    }
}
