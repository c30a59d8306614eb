extension String {
    /// The string quoted as a single shell word, for use in suggested commands.
    package var shellWord: String {
        let isPlain = unicodeScalars.allSatisfy {
            $0.properties.isAlphabetic || "0123456789/.,:_-+@".unicodeScalars.contains($0)
        }
        if isPlain, !isEmpty { return self }
        func isControl(_ scalar: Unicode.Scalar) -> Bool {
            scalar.properties.generalCategory == .control
        }
        // Logs and status pages would mangle control characters, so escape them with `$'...'`.
        guard unicodeScalars.contains(where: isControl) else {
            return "'" + unicodeScalars.map { $0 == "'" ? #"'\''"# : String($0) }.joined() + "'"
        }
        let escaped = unicodeScalars.map { scalar -> String in
            guard isControl(scalar) || scalar == "'" || scalar == "\\" else {
                return String(scalar)
            }
            return String(scalar).utf8.map { ($0 < 16 ? "\\x0" : "\\x") + String($0, radix: 16) }
                .joined()
        }
        return "$'\(escaped.joined())'"
    }
}
