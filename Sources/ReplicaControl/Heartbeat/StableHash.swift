extension String {
    /// FNV-1a of its UTF-8, 64 bits: the same in every process and release.
    package var stableHash: UInt64 {
        utf8.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
    }
}
