/// Short hashes of a server's token keys, by which the leader detects mismatched keys.
///
/// Each list has the signing key, or 0 for none, and then all accepted keys if tokens are required.
/// It is empty if the server's release does not report it.
package struct KeyHashes: Sendable, Equatable {
    package let write, read: [UInt32]

    package init(write: [UInt32] = [], read: [UInt32] = []) {
        self.write = write
        self.read = read
    }
}
