import Bytes
import Model

extension BlobStore {
    /// What a key must hold for a batch to take place; an expired value counts as absent.
    public struct Condition: Sendable {
        let needsValue: Bool
        var bytes: [UInt8]?

        /// The key has no value.
        public static let absent = Condition(needsValue: false)
        /// The key has a value.
        public static let present = Condition(needsValue: true)

        /// The key has exactly these bytes.
        public static func equal(to bytes: some Collection<UInt8>) -> Condition {
            Condition(needsValue: true, bytes: Array(bytes))
        }
    }

    /// Puts, removals and conditions that take effect together or not at all.
    ///
    /// A batch holds a copy of each value. Of several changes of one key, the last counts.
    public struct Batch: Sendable {
        /// The largest number of changes and conditions in a batch.
        public static let maximumCount = Volume.Batch.maximumCount
        /// The largest total size of a batch's values.
        public static let maximumBytes = Volume.Batch.maximumBytes

        /// The changes, of which a removal has no content.
        private(set) var changes: [(key: [UInt8], content: NeedleContent?)] = []
        private(set) var conditions: [(key: [UInt8], condition: Condition)] = []
        /// The place in ``changes`` of each key but the first.
        private var places: [[UInt8]: Int] = [:]
        /// Why the batch cannot be written.
        private(set) var refusal: BlobError?
        /// The total size of the values that were added.
        public private(set) var byteCount = 0

        /// Creates an empty batch.
        public init() {}

        /// The number of changed keys and of conditions.
        public var count: Int { changes.count + conditions.count }

        var hasPuts: Bool { changes.contains { $0.content != nil } }
        var hasRemovals: Bool { changes.contains { $0.content == nil } }
        var queuedBytes: Int { byteCount + count * OperationQueue.overheadBytes }

        /// Adds a put; the batch's write throws if it cannot be stored.
        public mutating func put(
            _ value: some Collection<UInt8>, forKey key: some BlobKey,
            metadata: Metadata = Metadata()
        ) {
            guard admit(bytes: value.count) else { return }
            put(.bytes(ByteBuffer(bytes: value)), forKey: key.keyBytes, metadata)
        }

        /// Adds a removal, which does nothing if the key has no value.
        public mutating func remove(_ key: some BlobKey) {
            if admit(bytes: 0) { set(key.keyBytes, to: nil) }
        }

        /// Lets the batch take place only if a key meets a condition before any of the batch's changes.
        public mutating func require(_ key: some BlobKey, _ condition: Condition) {
            let key = key.keyBytes
            if admit(bytes: 0), accepts(key) { conditions.append((key, condition)) }
        }

        mutating func put(_ body: NeedleContent.Body, forKey key: [UInt8], _ metadata: Metadata) {
            guard accepts(key) else { return }
            do {
                set(key, to: try BlobRecord.content(body, key: key, metadata))
                byteCount += Int(body.length)
            } catch {
                refusal = error
            }
        }

        private mutating func set(_ key: [UInt8], to content: NeedleContent?) {
            guard accepts(key) else { return }
            if let place = changes.first?.key == key ? 0 : places[key] {
                return changes[place].content = content
            }
            if !changes.isEmpty { places[key] = changes.count }
            changes.append((key, content))
        }

        private mutating func accepts(_ key: [UInt8]) -> Bool {
            do { try BlobRecord.check(key) } catch { refusal = refusal ?? error }
            return refusal == nil
        }

        private mutating func admit(bytes: Int) -> Bool {
            if refusal == nil, count == Self.maximumCount || bytes > Self.maximumBytes - byteCount {
                refusal = .invalid(
                    "a batch holds at most \(Self.maximumCount) changes and \(Self.maximumBytes) "
                        + "bytes: split it")
            }
            return refusal == nil
        }
    }
}
