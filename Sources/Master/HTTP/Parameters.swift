import HTTPServer
import Model
import Bytes

/// The form and query parameters of a request; form values take precedence.
package struct Parameters: Sendable {
    /// The maximum size of a form body in bytes.
    static let formLimit: UInt64 = 1 << 20
    /// The maximum number of fields that are read from a multipart form.
    static let partLimit = 100

    private var query: Query

    init(query: Query) { self.query = query }

    /// Returns the first value of a parameter, or an empty string if it is absent.
    package subscript(_ name: String) -> String { query[name] ?? "" }

    /// Returns all values of a repeated parameter.
    package func all(_ name: String) -> [String] { query.all(name) }

    var items: [(name: String, value: String)] { query.items }
    package var names: [String] { query.items.map(\.name) }

    /// Whether the client asked for indented JSON.
    package var isPretty: Bool { !self["pretty"].isEmpty }

    /// Inserts form parameters before the query parameters.
    mutating func prepend(_ form: Query) {
        query.items = form.items + query.items
        query.malformed += form.malformed
    }

    /// The error response if the collection name is not valid UTF-8.
    ///
    /// Lossy decoding would map different invalid names to the same collection.
    var encodingError: Reply? {
        guard query.malformed.contains("collection") else { return nil }
        return .error(
            400, "collection is not valid UTF-8: encode the name as UTF-8", pretty: isPretty)
    }

    /// The encoding of a form body.
    enum Form: Sendable {
        case urlencoded
        case multipart(boundary: String)

        init?(_ request: HTTPRequest) {
            guard request.hasBody,
                let type = request.header("content-type")
            else { return nil }
            let media = type.prefix { $0 != ";" }.lowercased()
            if media.hasPrefix("application/x-www-form-urlencoded") {
                self = .urlencoded
            } else if media.hasPrefix("multipart/form-data"),
                let boundary = MultipartForm.boundary(type)
            {
                self = .multipart(boundary: boundary)
            } else {
                return nil
            }
        }

        /// Parses the parameters in a form body.
        func items(_ body: ByteBuffer) -> Query {
            let bytes = Array(body.readableBytesView)
            guard case .multipart(let boundary) = self else { return Query(bytes: bytes.span) }
            var form = Query(parsing: "")
            for (name, value) in MultipartForm.fields(bytes, boundary: boundary) {
                let text = String(decoding: value, as: UTF8.self)
                form.items.append((name, text))
                if !text.utf8.elementsEqual(value) { form.malformed.append(name) }
            }
            return form
        }
    }
}

/// A parser for the fields of a `multipart/form-data` body.
///
/// Parsing never fails: malformed parts are skipped.
enum MultipartForm {
    /// The `boundary` of a content type.
    static func boundary(_ contentType: String) -> String? {
        for part in contentType.split(separator: ";").dropFirst() {
            let pair = part.split(separator: "=", maxSplits: 1)
            guard pair.count == 2, trim(pair[0]).lowercased() == "boundary" else { continue }
            let value = trim(pair[1])
            let bare =
                value.hasPrefix("\"") && value.hasSuffix("\"") && value.utf8.count > 1
                ? String(value.dropFirst().dropLast()) : value
            return bare.isEmpty || bare.utf8.count > 200 ? nil : bare
        }
        return nil
    }

    /// Returns the named parts that are not file uploads.
    static func fields(_ body: [UInt8], boundary: String) -> [(name: String, value: [UInt8])] {
        let delimiter = Array("--\(boundary)".utf8)
        var fields: [(name: String, value: [UInt8])] = []
        var starts = find(delimiter, in: body, from: 0)
        while let start = starts, fields.count < Parameters.partLimit {
            let content = start + delimiter.count
            guard let end = find(delimiter, in: body, from: content) else { break }
            if let field = field(body[content..<end]) { fields.append(field) }
            starts = end
        }
        return fields
    }

    /// Parses the bytes between two boundary delimiters.
    private static func field(_ part: ArraySlice<UInt8>) -> (name: String, value: [UInt8])? {
        guard let blank = find(Array("\r\n\r\n".utf8), in: Array(part), from: 0) else { return nil }
        let head = String(decoding: part.prefix(blank), as: UTF8.self)
        var value = part.dropFirst(blank + 4)
        if value.suffix(2).elementsEqual([0x0d, 0x0a]) { value = value.dropLast(2) }
        for line in head.split(separator: "\r\n") {
            let parts = line.split(separator: ";")
            guard let first = parts.first,
                first.lowercased().hasPrefix("content-disposition:"),
                !parts.contains(where: { trim($0).lowercased().hasPrefix("filename") })
            else { continue }
            for attribute in parts.dropFirst() {
                let pair = attribute.split(separator: "=", maxSplits: 1)
                guard pair.count == 2, trim(pair[0]).lowercased() == "name" else { continue }
                let name = trim(pair[1]).filter { $0 != "\"" }
                return (name, Array(value))
            }
        }
        return nil
    }

    private static func trim(_ text: Substring) -> String {
        String(text.trimming(while: \.isWhitespace))
    }

    private static func find(_ needle: [UInt8], in bytes: [UInt8], from start: Int) -> Int? {
        guard bytes.count >= needle.count, start <= bytes.count - needle.count else { return nil }
        var position = start
        while position <= bytes.count - needle.count {
            if bytes[position] == needle[0],
                bytes[position..<position + needle.count].elementsEqual(needle)
            {
                return position
            }
            position += 1
        }
        return nil
    }
}

/// An invalid parameter; `description` is sent to the client.
package struct ParameterError: Error, Sendable, CustomStringConvertible {
    package let description: String
}

extension Parameters {
    /// The maximum `writableVolumeCount` of an assign.
    static let volumesLimit = 100

    func assignRequest() throws(ParameterError) -> AssignRequest {
        var request = AssignRequest(layout: try layout())
        request.count = try count()
        request.constraint = constraint
        request.volumes = min(Int(self["writableVolumeCount"]) ?? 0, Parameters.volumesLimit)
        request.fileBytes = UInt64(self["dataSize"]) ?? 0
        request.preallocate = try number("preallocate")
        _ = try number("memoryMapMaxSizeMb")
        return request
    }

    /// Parses the collection, replication, TTL and disk type.
    package func layout() throws(ParameterError)
        -> RequestedLayout
    {
        try RequestedLayout(
            collection: self["collection"], replication: self["replication"], ttl: self["ttl"],
            diskType: self["disk"])
    }

    package var constraint: PlacementConstraint {
        PlacementConstraint(
            dataCenter: self["dataCenter"], rack: self["rack"], node: self["dataNode"])
    }

    /// Parses the number of file ids to assign; a missing, zero or non-numeric count means 1.
    private func count() throws(ParameterError) -> UInt64 {
        let text = self["count"]
        guard !text.isEmpty, text.utf8.allSatisfy({ $0 >= 0x30 && $0 <= 0x39 }) else { return 1 }
        let value = UInt64(text) ?? .max
        guard value <= AssignRequest.countLimit else {
            throw ParameterError(
                description: "count \(text) exceeds the limit of \(AssignRequest.countLimit) file "
                    + "ids per request")
        }
        return max(1, value)
    }

    private func number(_ name: String) throws(ParameterError) -> UInt64 {
        let text = self[name]
        guard !text.isEmpty else { return 0 }
        guard let value = UInt64(text), value <= UInt64(Int64.max) else {
            throw ParameterError(
                description: "Failed to parse \(name) as a number: \"\(text.prefix(64))\"")
        }
        return value
    }
}
