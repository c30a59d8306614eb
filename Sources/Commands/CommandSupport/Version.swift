import Log

/// The version and platform of this build.
package enum Version {
    package static let text = "0.5.0"

    /// What a debug build says about itself, so that nobody measures or deploys it; else `nil`.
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

    /// Operating system and processor.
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
