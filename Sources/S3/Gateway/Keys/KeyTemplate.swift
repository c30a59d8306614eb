import Model

/// An access key or secret key in which `${NAME}` stands for an environment variable, as in SeaweedFS.
struct KeyTemplate {
    private enum Part {
        case text([UInt8])
        case variable(String)
    }

    /// A variable that cannot become a part of a key.
    struct UnusableVariable: Error { let name: String }

    private var parts: [Part] = []

    /// Returns `nil` if a `${` begins no reference; SeaweedFS drops such a key too.
    init?(_ text: String) {
        var rest = Array(text.utf8)[...]
        while let opening = rest.firstRange(of: "${".utf8) {
            let name = rest[opening.upperBound...].prefix {
                $0.isAlphanumeric || $0 == UInt8(ascii: "_")
            }
            guard let first = name.first, !(0x30...0x39).contains(first),
                rest[name.endIndex...].first == UInt8(ascii: "}")
            else { return nil }
            parts.append(.text(Array(rest[..<opening.lowerBound])))
            parts.append(.variable(String(decoding: name, as: UTF8.self)))
            rest = rest[(name.endIndex + 1)...]
        }
        parts.append(.text(Array(rest)))
    }

    /// The names of the variables.
    var variables: [String] {
        parts.compactMap { if case .variable(let name) = $0 { name } else { nil } }
    }

    /// Returns the key, or throws for a variable that is unset or empty.
    func filled(from environment: (String) -> String?) throws(UnusableVariable) -> String {
        var key: [UInt8] = []
        for part in parts {
            switch part {
            case .text(let bytes): key += bytes
            case .variable(let name):
                guard let value = environment(name), !value.isEmpty else {
                    throw UnusableVariable(name: name)
                }
                key += value.utf8
            }
        }
        return String(decoding: key, as: UTF8.self)
    }
}
