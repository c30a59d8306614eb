import Bytes

extension Volume {
    /// What a key must hold for a put to take place.
    ///
    /// No other change comes between the check and the put. An expired value counts as absent.
    public struct Condition: Sendable {
        let test: NeedleCondition?

        /// The put always takes place.
        public static var always: Condition { Condition(test: nil) }
        /// The key has no value.
        public static var absent: Condition { Condition { $0 == nil } }
        /// The key has a value.
        public static var present: Condition { Condition { $0 != nil } }

        /// The key has exactly these stored bytes.
        public static func equal(to bytes: some Collection<UInt8>) -> Condition {
            let expected = ByteBuffer(bytes: bytes)
            return Condition { needle in
                guard let needle, needle.length == expected.readableBytes else { return false }
                return (try? needle.body.read(at: 0, count: expected.readableBytes)) == expected
            }
        }
    }
}
