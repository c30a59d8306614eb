import CPosix

/// Handles I/O errors on memory-mapped files, which terminate the process unless LMDB is searching.
package enum MappedFiles {
    /// Installs a handler that names the failed file before the process exits.
    ///
    /// If the failed file is an index or an LMDB lock file, the handler removes it, so that the
    /// next start rebuilds it instead of crashing again. The handler identifies the file through
    /// `/proc`. If `/proc` is not mounted, the process exits without a message.
    package static func watch() { _ = weed_watch_mapped_files() }
}
