/// The version and platform of this build.
package enum Version {
    package static let text = "0.4.0"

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
