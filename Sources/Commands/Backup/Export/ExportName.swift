package import ClusterClient
import Model
import Platform

/// `-fileNameFormat`: text with fields in the notation of Go's templates, such as `{{.Name}}`.
package struct NameFormat {
    private enum Field: String, CaseIterable {
        case id = ".Id"
        case key = ".Key"
        case name = ".Name"
        case ext = ".Ext"
        case mime = ".Mime"
    }

    private enum Part {
        case text([UInt8])
        case field(Field)
    }

    package static let standard = "{{.Id}}_{{.Name}}{{.Ext}}"

    private var parts: [Part] = []

    package init(_ format: String) throws(ClientFailure) {
        var rest = PathText.bytes(format)[...]
        while let open = rest.firstRange(of: "{{".utf8) {
            parts.append(.text(Array(rest[..<open.lowerBound])))
            rest = rest[open.upperBound...]
            let close = rest.firstRange(of: "}}".utf8)
            let word = rest[..<(close?.lowerBound ?? rest.endIndex)].filter { $0 != 0x20 }
            guard let close, let field = Field(rawValue: String(decoding: word, as: UTF8.self))
            else {
                let known = Field.allCases.map { "{{\($0.rawValue)}}" }.joined(separator: ", ")
                throw ClientFailure("its fields are \(known)")
            }
            parts.append(.field(field))
            rest = rest[close.upperBound...]
        }
        parts.append(.text(Array(rest)))
    }

    func render(_ id: FileID, name: [UInt8], mime: [UInt8]) -> [UInt8] {
        parts.flatMap { part -> [UInt8] in
            switch part {
            case .text(let text): text
            case .field(.id): Array(String(id.key, radix: 16).utf8)
            case .field(.key): Array(id.description.utf8)
            case .field(.name): name
            case .field(.ext): ExportPath.fileExtension(of: name)
            case .field(.mime): mime
            }
        }
    }
}

/// A relative path that cannot leave the export's directory, whatever name a client gave the file.
package struct ExportPath: Equatable {
    /// The maximum length of a path component on Linux file systems, in bytes.
    static let longestComponent = 255
    /// The maximum length of an extension that is preserved when a name is shortened or made
    /// unique.
    private static let longestExtension = 16
    /// The maximum length of a path component that `portable(_:)` returns.
    ///
    /// It leaves room for a file id within the 143-byte limit of encrypted file systems.
    private static let longestPortable = 100
    private static let underscore = UInt8(ascii: "_")
    /// The maximum number of numbered names to try for one file.
    private static let numberedNames = 1000
    private static let slash = UInt8(ascii: "/")
    private static let dot = UInt8(ascii: ".")

    let directories: [[UInt8]]
    let name: [UInt8]

    var bytes: [UInt8] { Array((directories + [name]).joined(separator: [ExportPath.slash])) }

    /// Returns the paths to try for a file, in order, until one is free.
    ///
    /// The first is a sanitized form of `wanted`, and the second adds the file id to the name.
    /// Later ones also omit the directories, because an exported file may occupy the name of one of
    /// them. Every path ends in `suffix`.
    static func candidates(
        for wanted: [UInt8], suffix: String, id: FileID
    ) -> some Sequence<ExportPath> {
        var parts = wanted.split(separator: slash).filter { $0 != [dot] }.map { part in
            part == [dot, dot] ? Array("__".utf8) : part.map { $0 == 0 ? UInt8(ascii: "_") : $0 }
        }
        let name = parts.popLast() ?? Array(id.description.utf8)
        let directories = parts.map { shortened($0, to: longestComponent) }
        return (0..<numberedNames + 3).lazy.map { attempt in
            let mark = attempt == 0 ? "" : attempt < 3 ? "~\(id)" : "~\(id)~\(attempt - 1)"
            return ExportPath(
                directories: attempt < 2 ? directories : [],
                name: fitted(name, mark: mark, suffix: suffix))
        }
    }

    /// Returns a form of `path` that all common file systems accept.
    static func portable(_ path: [UInt8]) -> [UInt8] {
        let components = path.split(separator: slash).map { component in
            // Keep the end of a long name, because it has the extension.
            var bytes = component.suffix(longestPortable).map { byte in
                (0x20..<0x7f).contains(byte) && !#""*:<>?\|"#.utf8.contains(byte)
                    ? byte : underscore
            }
            if [dot, UInt8(ascii: " ")].contains(bytes[bytes.count - 1]) {
                bytes.append(underscore)
            }
            return bytes
        }
        return Array(components.joined(separator: [slash]))
    }

    /// Returns the extension of the last component with its dot, or nothing if there is none.
    static func fileExtension(of name: [UInt8]) -> [UInt8] {
        guard let last = name.lastIndex(where: { $0 == dot || $0 == slash }), name[last] == dot
        else { return [] }
        return Array(name[last...])
    }

    private static func fitted(_ name: [UInt8], mark: String, suffix: String) -> [UInt8] {
        var ending = fileExtension(of: name)
        if ending.count > longestExtension || ending.count == name.count { ending = [] }
        let tail = Array(mark.utf8) + ending + Array(suffix.utf8)
        return shortened(name.dropLast(ending.count), to: longestComponent - tail.count) + tail
    }

    /// Truncates `bytes` to at most `limit` bytes, at a UTF-8 character boundary.
    private static func shortened(_ bytes: [UInt8], to limit: Int) -> [UInt8] {
        guard bytes.count > limit else { return bytes }
        var end = limit
        while end > limit - 3, bytes[end] & 0xC0 == 0x80 { end -= 1 }
        return Array(bytes[..<end])
    }
}
