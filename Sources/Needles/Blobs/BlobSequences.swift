extension BlobStore {
    /// A key and the size of its value; it can be passed wherever a key is asked for.
    public struct Item: BlobKey, Sendable, Hashable {
        /// The bytes of the key.
        public let keyBytes: [UInt8]
        /// The number of bytes of the value.
        public let size: Int

        /// The key as a string, in which bytes that are not UTF-8 are replaced.
        public var key: String { String(decoding: keyBytes, as: UTF8.self) }
    }

    /// A verified value with its key and metadata.
    public struct Entry: Sendable, Equatable {
        /// The key and the size.
        public let item: Item
        /// The bytes of the value.
        public let value: [UInt8]
        /// The metadata of the value.
        public let metadata: Metadata

        /// The key as a string; see ``Item/key``.
        public var key: String { item.key }
    }

    /// Keys in order, without their values.
    ///
    /// The sequence is no snapshot: a key that changes meanwhile may or may not appear.
    public struct Items: AsyncSequence, Sendable {
        let store: BlobStore
        let selection: BlobVolume.Selection

        /// The same keys with their values, each of which is read when it is asked for.
        public var entries: some AsyncSequence<Entry, any Error> & Sendable {
            compactMap { [store] in try await store.entry(forKey: $0) }
        }

        /// Starts at the first key.
        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(store: store, rest: selection)
        }

        /// Reads the keys in pages, which grow so that a short scan reads few.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let store: BlobStore
            var rest: BlobVolume.Selection?
            var page: ArraySlice<Item> = []
            var limit = 32

            /// The next item; `nil` at the end, and after an error.
            public mutating func next() async throws(BlobError) -> Item? {
                while page.isEmpty, let selection = rest.take() {
                    if Task.isCancelled { throw .cancelled }
                    let found = try await store.items(selection, limit: limit)
                    page = found.items[...]
                    rest = found.rest
                    limit = Swift.min(1024, limit * 4)
                }
                return page.popFirst()
            }
        }
    }

    /// One value, as a sequence of verified pieces of up to 1 MiB.
    ///
    /// A reader keeps its value when the key is replaced or removed, and with it the space of the
    /// whole data file that a compaction replaces.
    public struct Reader: AsyncSequence, Sendable {
        let store: BlobStore
        let key: [UInt8]
        let value: Volume.ValueReader

        /// The number of bytes of the value.
        public var size: Int { value.size }
        /// The metadata of the value.
        public var metadata: Metadata { value.metadata }

        /// Returns the bytes in a range, which is clamped to the value.
        ///
        /// Of a value above 1 MiB, only the 32 KiB blocks that hold the range are read and verified.
        public func bytes(in range: Range<Int>) async throws(BlobError) -> [UInt8] {
            do { return try await value.bytes(in: range) } catch {
                throw BlobError(error, key: key)
            }
        }

        /// Starts at the first byte.
        public func makeAsyncIterator() -> AsyncIterator {
            AsyncIterator(reader: self, pieces: value.makeAsyncIterator())
        }

        /// Reads each piece when it is asked for.
        public struct AsyncIterator: AsyncIteratorProtocol {
            let reader: Reader
            var pieces: Volume.ValueReader.AsyncIterator

            /// The next piece; `nil` at the end, and after an error.
            public mutating func next() async throws(BlobError) -> [UInt8]? {
                do { return try await pieces.next() } catch {
                    throw BlobError(error, key: reader.key)
                }
            }
        }
    }
}
