import S3Client

extension XMLTree {
    /// Parses a request's document, which must have one of these roots.
    init(_ bytes: [UInt8], root: String...) throws { try self.init(bytes, roots: root) }

    init(_ bytes: [UInt8], roots: [String]) throws {
        self = try Result { try XMLTree(parsing: bytes) }.mapError {
            S3Error(.malformedXML, "\($0)")
        }
        .get()
        guard roots.contains(name) else {
            throw S3Error(.malformedXML, "the document must be a \(roots[0])")
        }
    }

    /// Throws if the element has anything else, which the gateway would ignore.
    func allow(once: [String] = [], repeated: [String] = []) throws {
        if let child = children.first(where: {
            !once.contains($0.name) && !repeated.contains($0.name)
        }) {
            throw S3Error.notImplemented("\(child.name) in \(name)")
        }
        guard once.allSatisfy({ all($0).count <= 1 }), bytes.allSatisfy({ $0 <= 0x20 }) else {
            throw S3Error(.malformedXML, "\(name) has text, or an element twice")
        }
    }

    /// Returns the texts of the children with this name, which must have no elements.
    func texts(_ name: String) throws -> [String] {
        guard all(name).allSatisfy(\.children.isEmpty) else {
            throw S3Error(.malformedXML, "\(name) must be text")
        }
        return all(name).map(\.text)
    }
}
