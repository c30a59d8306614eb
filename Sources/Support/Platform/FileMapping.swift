import CPosix

/// Copies the bytes of a file that were read lately from a mapping, without a system call.
///
/// The mapped bytes are never lent: a fault is left by a jump, which Swift code does not survive.
package final class FileMapping: Sendable {
    /// The file, which is closed only after it has been unmapped; see ``SlowClose``.
    private let file: any DiskFile
    /// The address of the C structure, whose functions are thread-safe.
    private let address: UInt

    /// Returns `nil` for a file without a descriptor; the first call installs a handler of SIGBUS.
    package init?(_ file: any DiskFile) {
        guard let descriptor = file.systemDescriptor,
            let mapping = unsafe weed_mapping_create(descriptor)
        else { return nil }
        self.file = file
        address = UInt(bitPattern: mapping)
    }

    deinit { unsafe weed_mapping_destroy(OpaquePointer(bitPattern: address)) }

    /// Lets go of the file's pages, which the kernel cannot drop while they are mapped.
    ///
    /// Copies give zeros from here on.
    package func detach() { unsafe weed_mapping_detach(OpaquePointer(bitPattern: address)) }

    /// Notes that a read has just found a range in the page cache, or brought it there.
    package func noteCached(at offset: UInt64, count: Int) {
        unsafe weed_mapping_note(OpaquePointer(bitPattern: address), offset, count)
    }

    /// Returns whether a range was noted or copied within about a minute.
    package func isCached(at offset: UInt64, count: Int) -> Bool {
        unsafe weed_mapping_has(OpaquePointer(bitPattern: address), offset, count) != 0
    }

    /// Fills `target` from such a range; returns `false` for any other, or if a page is unreadable.
    ///
    /// The last page of a truncated file reads as zeros, so the caller must verify the bytes.
    package func copy(into target: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Bool {
        unsafe weed_mapping_copy(
            OpaquePointer(bitPattern: address), target.baseAddress, offset, target.count) != 0
    }
}
