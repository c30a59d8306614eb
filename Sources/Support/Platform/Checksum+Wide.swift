import CPosix

extension CRC32C {
    /// The same checksum, computed with the processor's widest vectors if it can multiply them.
    package static func wideChecksum(_ bytes: RawSpan) -> UInt32 {
        unsafe bytes.withUnsafeBytes { unsafe weed_crc32c_wide($0.baseAddress, $0.count) }
    }
}
