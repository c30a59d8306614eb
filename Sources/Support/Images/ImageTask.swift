package import Bytes

/// An operation that a worker process performs on an image.
package enum ImageTask: Hashable, Sendable {
    /// Crops and scales the image, and encodes it in the given format.
    case resize(Resize, ImageFormat)
    /// Rotates a JPEG according to its EXIF orientation.
    case fixOrientation
}

/// The input of an image task, which is read only when a worker is ready for it.
package struct ImageSource: Sendable {
    /// Receives the next non-empty piece of the image, on any thread.
    package typealias Delivery = @Sendable (Result<ByteBuffer, any Error>) -> Void

    /// The name used in log messages.
    let name: String
    let length: UInt64
    let read: @Sendable (Range<UInt64>, @escaping Delivery) -> Void

    /// Creates a source; `read` must deliver the requested range or a prefix of it, and must not
    /// block.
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
    package let bytes: ByteBuffer
    /// The CRC-32C of the task and of `bytes`.
    ///
    /// The bytes are included because the same task can give different output with another libvips
    /// version.
    package let checksum: UInt32
}

/// An error that caused an image to be left unchanged.
package struct ImageFailure: Error, Sendable, Equatable {
    /// The kind of failure; its raw value is the label used in metrics.
    package enum Kind: String, Sendable, CaseIterable {
        /// libvips cannot decode the file, or encode the result.
        case invalid
        /// One of ``ImageLimits`` is exceeded.
        case tooLarge = "too_large"
        /// The worker process could not start, or exited unexpectedly.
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

    /// Whether a retry of the task may succeed.
    package var isTransient: Bool { kind == .crashed || kind == .timeout || kind == .unavailable }
}

/// The result of an image task.
package enum ImageOutcome: Sendable {
    case changed(EncodedImage)
    /// There was nothing to change.
    case unchanged
    /// The image could not be changed.
    case failed(ImageFailure)
    /// The source could not be read.
    case unreadable(any Error)
    /// The task was not run, and the caller should retry later.
    case busy

    /// The value of the `result` label in `weed_image_requests_total`.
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
