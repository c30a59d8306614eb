package import Flags
import Glibc
import Model
import Platform

/// The time zone in which commands read a time that has no zone of its own.
package enum LocalZone {
    private static let usualDirectory = "/usr/share/zoneinfo"

    /// Throws if `TZ` names no zone, which the C library would silently take for UTC.
    package static func check() throws(UsageError) {
        func variable(_ name: String) -> String? {
            unsafe getenv(name).map { unsafe String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }
        }
        guard let zone = variable("TZ"), !isKnown(zone, in: variable("TZDIR") ?? usualDirectory)
        else { return }
        throw UsageError(
            "TZ=\(zone.shellWord) is no time zone of this machine: write one such as Europe/Berlin, "
                + "and install the package tzdata if it is missing")
    }

    /// Returns whether a value of `TZ` is a zone's file, a name of UTC, or a POSIX rule such as `CET-1`.
    package static func isKnown(_ zone: String, in directory: String) -> Bool {
        let name = String(zone.trimmingPrefix(":"))
        let rule = /(?:[A-Za-z]{3,}|<[\w+-]{3,}>)[+-]?\d\d?(?::\d\d){0,2}(?:[A-Za-z<].*)?/
        if ["", "UTC", "GMT", "Etc/UTC"].contains(name) || name.wholeMatch(of: rule) != nil {
            return true
        }
        let path = name.hasPrefix("/") ? name : "\(directory)/\(name)"
        return (try? PosixDisk().readFile(path))?.starts(with: "TZif".utf8) == true
    }
}
