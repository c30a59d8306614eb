import Glibc
package import Platform

extension PendingFile {
    /// Takes the permissions of the regular file that this one will replace, if there is one.
    package func keepPermissions(of path: String) {
        var status = stat()
        guard unsafe lstat(PathText.path(path), &status) == 0, status.st_mode & S_IFMT == S_IFREG
        else { return }
        try? FileOwner(of: path)?.applyPermissions(to: descriptor, path, mask: 0o666)
    }
}
