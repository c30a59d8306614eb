import HTTPServer

/// Headers or form fields by their lowercase names; a request has so few that a search beats hashing.
struct Fields: Sendable {
    static let limit = 256

    private(set) var items: [(name: String, value: String)] = []

    init() {}

    init(of request: HTTPRequest) throws {
        items.reserveCapacity(8)
        request.forEachHeader { name, value in
            guard items.count <= Self.limit else { return }
            // Names are ASCII, so setting one bit of each capital letter is enough, and much faster.
            let lowered = unsafe String(unsafeUninitializedCapacity: name.count) { text in
                for index in name.indices {
                    unsafe text[index] =
                        (0x41...0x5a).contains(name[index]) ? name[index] | 0x20 : name[index]
                }
                return name.count
            }
            let decoded = text(value, value.indices)
            // Only a replacement character makes the text longer than its bytes.
            add(
                lowered,
                decoded.utf8.count == value.count
                    ? decoded : HeaderCharset.western(value.indices.map { value[$0] }))
        }
        guard items.count <= Self.limit else {
            throw S3Error(.requestHeaderSectionTooLarge, "a request can have \(Self.limit) headers")
        }
    }

    func index(of name: String) -> Int? {
        let length = name.utf8.count
        return items.indices.first { items[$0].name.utf8.count == length && items[$0].name == name }
    }

    subscript(name: String) -> String? { index(of: name).map { items[$0].value } }

    mutating func remove(_ name: String) { items.removeAll { $0.name == name } }

    /// Adds a value, after a comma if the name has one already.
    mutating func add(_ name: String, _ value: String) {
        if let index = index(of: name) {
            items[index].value += ",\(value)"
        } else {
            items.append((name, value))
        }
    }
}
