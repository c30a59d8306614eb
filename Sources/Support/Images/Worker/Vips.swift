import CImages

/// Bytes that libvips owns: an encoded image.
@safe final class VipsBlob {
    private let handle: UnsafeMutableRawPointer

    fileprivate init(_ handle: UnsafeMutableRawPointer) { unsafe self.handle = handle }

    /// Allocates uninitialized bytes; returns `nil` if allocation fails.
    convenience init?(length: Int) {
        guard let handle = unsafe weed_vips_blob_make(length) else { return nil }
        unsafe self.init(handle)
    }

    deinit { unsafe weed_vips_blob_release(handle) }

    /// The contents, valid for the lifetime of the blob.
    var bytes: UnsafeMutableRawBufferPointer {
        var length = 0
        let start = unsafe weed_vips_blob_bytes(handle, &length)
        return unsafe UnsafeMutableRawBufferPointer(start: start, count: length)
    }

    /// Runs a libvips load operation on these bytes; pixels are decoded lazily.
    func load(_ operation: String, _ options: [String]) throws(ImageFailure) -> VipsImage {
        defer { withExtendedLifetime(self) {} }
        return unsafe VipsImage(try call(operation, "buffer", handle, options, output: "out"))
    }
}

/// An image of libvips: a header, and a way to compute the pixels.
@safe final class VipsImage {
    private let handle: UnsafeMutableRawPointer

    fileprivate init(_ handle: UnsafeMutableRawPointer) { unsafe self.handle = handle }

    deinit { unsafe weed_vips_image_release(handle) }

    /// The value of an integer header field, or 1 if the field is absent.
    subscript(field: String) -> Int { Int(unsafe weed_vips_image_int(handle, field, 1)) }

    /// Returns up to `limit` bytes of a binary field, or `nil` if the field is absent.
    func bytes(of field: String, limit: Int = .max) -> [UInt8]? {
        defer { withExtendedLifetime(self) {} }
        var length = 0
        guard let start = unsafe weed_vips_image_bytes(handle, field, &length) else { return nil }
        return unsafe Array(UnsafeRawBufferPointer(start: start, count: min(length, limit)))
    }

    func set(_ field: String, to bytes: [UInt8]) {
        unsafe weed_vips_image_set_bytes(handle, field, bytes, bytes.count)
    }

    func remove(fields prefix: String) { unsafe weed_vips_image_remove(handle, prefix) }

    /// Runs an image-to-image operation, passing this image as the parameter named `input`.
    func apply(
        _ operation: String, _ options: [String] = [], input: String = "in"
    ) throws(ImageFailure) -> VipsImage {
        defer { withExtendedLifetime(self) {} }
        return unsafe VipsImage(try call(operation, input, handle, options, output: "out"))
    }

    /// Computes the pixels and encodes them.
    func save(as format: ImageFormat, _ options: [String]) throws(ImageFailure) -> VipsBlob {
        defer { withExtendedLifetime(self) {} }
        let operation = format.name + "save_buffer"
        return unsafe VipsBlob(try call(operation, "in", handle, options, output: "buffer"))
    }
}

private func call(
    _ operation: String, _ input: String, _ value: UnsafeMutableRawPointer, _ options: [String],
    output: String
) throws(ImageFailure) -> UnsafeMutableRawPointer {
    let options = options.joined(separator: ",")
    guard let result = unsafe weed_vips_call(operation, input, value, options, output) else {
        let reason = unsafe String(cString: weed_vips_error())
        throw ImageFailure(.invalid, "\(operation) failed: \(reason)")
    }
    return unsafe result
}
