import Log

/// The version and platform of this build.
package enum Version {
    package static let text = "0.7.0"

    /// The warning that a debug build prints, so that nobody measures or deploys it; `nil` in a
    /// release build.
    package static var debugNotice: String? {
        #if DEBUG
            "this build is unoptimized and several times slower; tools/build makes the fast one"
        #else
            nil
        #endif
    }

    /// Prints ``debugNotice`` as a warning, if there is one.
    package static func warnIfUnoptimized() {
        if let debugNotice { Terminal.error("weed: warning: \(debugNotice)", .warning) }
    }

    /// The operating system and the processor.
    package static var platform: String {
        #if arch(x86_64)
            "linux amd64"
        #elseif arch(arm64)
            "linux arm64"
        #else
            "linux"
        #endif
    }
}
