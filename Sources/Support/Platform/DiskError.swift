import Glibc

/// A system call on a file failed.
public struct DiskError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The name of the system call, such as `pwrite`.
    public let call: String
    /// The path of the file.
    public let path: String
    /// The `errno` value.
    public let code: CInt

    /// A failure of `call` on `path`.
    public init(call: String, path: String, code: CInt) {
        self.call = call
        self.path = path
        self.code = code
    }

    /// The code for a file that is too large.
    public static var fileTooLarge: CInt { EFBIG }
    /// The code for an I/O error.
    public static var deviceFailed: CInt { EIO }
    /// The code for a descriptor that is not open in the required mode.
    public static var badDescriptor: CInt { EBADF }
    /// The code of a full device.
    public static var deviceFull: CInt { ENOSPC }
    /// The code for a directory whose disk is no longer mounted.
    package static var unmounted: CInt { ENOMEDIUM }

    /// Whether the device, or the owner's quota, is full.
    public var isNoSpace: Bool { code == ENOSPC || code == EDQUOT }
    /// Whether the file does not exist.
    public var isNotFound: Bool { code == ENOENT }
    /// Whether the file already exists.
    public var isExists: Bool { code == EEXIST }
    /// Whether permission was denied or the file system is read-only.
    public var isPermission: Bool { code == EACCES || code == EPERM || code == EROFS }
    /// Whether a block is unreadable; file systems with their own checksums do not all say `EIO`.
    package var isMediaError: Bool { [EIO, EBADMSG, ENODATA, EILSEQ, EUCLEAN].contains(code) }
    /// Whether a block is unreadable, or its whole device or file system is gone.
    package var isDeviceError: Bool {
        isMediaError
            || [ENXIO, ENODEV, ENOTCONN, ESTALE, EREMOTEIO, ENOLINK, ESHUTDOWN].contains(code)
    }

    /// A message such as `pwrite /data/3.dat: No space left on device (errno 28)`.
    public var description: String {
        let text = unsafe String(cString: strerror(code))
        return "\(call) \(path): \(text) \(ErrorNumberField.text(code))" + advice
    }

    private var advice: String {
        switch code {
        case ENOSPC where call.hasPrefix("open"): "; check the free inodes too (df -i)"
        case ENOMEDIUM: "; its disk was unmounted or replaced"
        case EFBIG where call != "read": "; check the limit on file sizes (ulimit -f)"
        default: Shortage.advice(for: code)
        }
    }
}
