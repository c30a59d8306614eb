package import Bytes

/// What a worker is to do with an image.
package enum ImageTask: Hashable, Sendable {
    /// Crop and scale it, and encode it in a format.
    case resize(Resize, ImageFormat)
    /// Turn a JPEG as its EXIF orientation says.
    case fixOrientation
}

/// Where the bytes of an image come from.
///
/// They are read only when a worker is ready for them.
package struct ImageSource: Sendable {
    /// Receives the next bytes, at least one, on any thread.
    package typealias Delivery = @Sendable (Result<ByteBuffer, any Error>) -> Void

    /// What the log calls the image.
    let name: String
    let length: UInt64
    let read: @Sendable (Range<UInt64>, @escaping Delivery) -> Void

    /// `read` delivers the beginning of a range, or all of it, and must not block.
    package init(
        name: String, length: UInt64,
        read: @escaping @Sendable (Range<UInt64>, @escaping Delivery) -> Void
    ) {
        self.name = name
        self.length = length
        self.read = read
    }
}

/// An image that a worker made.
package struct EncodedImage: Sendable {
    /// The file.
    package let bytes: ByteBuffer
    /// CRC-32C of the task and the file: versions of libvips make different files for one task.
    package let checksum: UInt32
}

/// Why an image is left as it is although it should have been changed.
package struct ImageFailure: Error, Sendable, Equatable {
    /// The kinds, named as in metrics.
    package enum Kind: String, Sendable, CaseIterable {
        /// libvips cannot decode the file, or encode the result.
        case invalid
        /// One of ``ImageLimits`` is exceeded.
        case tooLarge = "too_large"
        /// The worker could not start, or ended.
        case crashed
        /// The worker was killed at its deadline.
        case timeout
        /// libvips cannot be loaded.
        case unavailable
    }

    let kind: Kind
    let reason: String

    init(_ kind: Kind, _ reason: String) {
        self.kind = kind
        self.reason = reason
    }

    /// Whether the same task may well succeed the next time.
    package var isTransient: Bool { kind == .crashed || kind == .timeout || kind == .unavailable }
}

/// What became of a task.
package enum ImageOutcome: Sendable {
    /// The image was changed.
    case changed(EncodedImage)
    /// There was nothing to change.
    case unchanged
    /// The image could not be changed.
    case failed(ImageFailure)
    /// The source could not be read.
    case unreadable(any Error)
    /// The task was not run; it is to be tried again later.
    case busy

    /// The `result` label of the metric.
    var label: String {
        switch self {
        case .changed: "changed"
        case .unchanged: "unchanged"
        case .failed(let failure): failure.kind.rawValue
        case .unreadable: "unreadable"
        case .busy: "busy"
        }
    }
}
