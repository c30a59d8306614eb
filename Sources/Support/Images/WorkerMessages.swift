import Bytes

// The server and an image worker process exchange four messages per task: the request, the reply
// `ready`, the source image, and the final reply. Both run the same binary, so the protocol has no
// versions.

/// Announces a task and the length of its source.
struct WorkerRequest: Equatable, Sendable {
    private static let fieldCount = 9
    static let size = fieldCount * 4
    /// The bit of the mode's field that forbids enlarging.
    ///
    /// A field of its own would change the ETags of all resized images, which cover this message.
    private static let noEnlarging: Int32 = 1 << 8

    let task: ImageTask
    let length: Int

    var encoded: ByteBuffer {
        var format: Int32 = -1
        var resize: Resize = Resize()
        if case .resize(let wanted, let output) = task {
            format = output.rawValue
            resize = wanted
        }
        let crop = resize.crop
        let mode = resize.mode.rawValue | (resize.mayEnlarge ? 0 : Self.noEnlarging)
        var bytes = ByteBuffer(capacity: WorkerRequest.size)
        for field in [
            Int32(length), format, resize.width, resize.height, mode, crop.x1,
            crop.y1, crop.x2, crop.y2,
        ] { bytes.writeInteger(field) }
        return bytes
    }
}

extension WorkerRequest {
    init?(_ bytes: ByteBuffer) {
        var bytes = bytes
        let fields = (0..<WorkerRequest.fieldCount).compactMap { _ -> Int32? in bytes.readInteger()
        }
        guard fields.count == WorkerRequest.fieldCount, fields[0] >= 0,
            let mode = Resize.Mode(rawValue: fields[4] & ~Self.noEnlarging)
        else { return nil }
        let crop = Resize.Region(x1: fields[5], y1: fields[6], x2: fields[7], y2: fields[8])
        var resize = Resize(width: fields[2], height: fields[3], mode: mode, crop: crop)
        resize.mayEnlarge = fields[4] & Self.noEnlarging == 0
        task = ImageFormat(rawValue: fields[1]).map { .resize(resize, $0) } ?? .fixOrientation
        length = Int(fields[0])
    }
}

/// The header of a reply, followed by an image if the status is `changed` and otherwise by text.
struct WorkerReply {
    enum Status: Int32 {
        case ready, changed, unchanged, invalid, tooLarge
        /// libvips cannot be loaded.
        case unavailable
        /// The worker's resource limits cannot be set.
        case unconfined
    }

    static let size = 8
    static let messageBytes = 256

    let status: Status
    let length: Int

    var encoded: ByteBuffer {
        var bytes = ByteBuffer(integer: status.rawValue)
        bytes.writeInteger(Int32(length))
        return bytes
    }
}

extension WorkerReply {
    /// Decodes and validates a reply, since a malicious image may have compromised the worker.
    init?(_ bytes: ByteBuffer) {
        var bytes = bytes
        guard let code: Int32 = bytes.readInteger(), let length: Int32 = bytes.readInteger(),
            let status = Status(rawValue: code), length >= 0,
            length <= (status == .changed ? ImageLimits.resultBytes : WorkerReply.messageBytes)
        else { return nil }
        self.init(status: status, length: Int(length))
    }
}
