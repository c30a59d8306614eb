import CPosix

/// Detects network and FUSE file systems.
package enum NetworkFileSystem {
    /// Returns the type name of the path's file system, or `nil` if it is local.
    package static func name(at path: String) -> String? {
        name(type: unsafe weed_file_system_type(PathText.path(path)))
    }

    /// The warning that follows "… is on NFS: " in the log.
    package static let danger =
        "if the file server fails this process may hang or crash, a full disk may stop writes until "
        + "a restart, and locking may not keep out a second server; use a local disk"

    /// Returns the name for a `statfs(2)` type.
    static func name(type: Int64) -> String? {
        switch type {
        case 0x6969: "NFS"
        case 0xFF53_4D42, 0xFE53_4D42, 0x517B: "CIFS"
        case 0x00C3_6400: "Ceph"
        case 0x6573_5546: "FUSE"
        case 0x0102_1997: "9P"
        case 0x0BD0_0BD0: "Lustre"
        case 0x5346_414F, 0x6B41_4653: "AFS"
        default: nil
        }
    }
}
