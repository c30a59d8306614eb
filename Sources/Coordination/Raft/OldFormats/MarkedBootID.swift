/// The form in which release 0.7 exchanges ``FormatSupport``: inside the random ``Hello/boot``.
///
/// That release rejects a handshake with an added field. So the first handshake on a connection has
/// only this form, and ``Hello/support`` follows once the peer has shown that it reads the field.
public enum MarkedBootID {
    private static let marker: UInt64 = 0xD35_7464
    /// The highest level that fits, which stands for any master that reads ``Hello/support``.
    public static let levelWithField: UInt8 = 7

    /// Returns a boot id whose upper half has a marker and `support`.
    public static func make(_ support: FormatSupport, random: UInt32) -> UInt64 {
        let level = UInt64(min(support.level, levelWithField))
        return marker << 36 | (support.holdsUpgrade ? 1 : 0) << 35 | level << 32 | UInt64(random)
    }

    /// Decodes a boot id; one without the marker comes from release 0.1, whose level is 0.
    static func support(in boot: UInt64) -> FormatSupport {
        guard boot >> 36 == marker else { return FormatSupport(level: 0) }
        return FormatSupport(level: UInt8(boot >> 32 & 7), holdsUpgrade: boot >> 35 & 1 == 1)
    }
}
