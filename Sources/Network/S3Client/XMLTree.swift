import CExpat

/// An element of an XML document, without its attributes and its namespace.
package struct XMLTree: Sendable {
    /// Why a document was refused.
    package struct Malformed: Error, CustomStringConvertible {
        package let description: String
    }

    fileprivate static let depthLimit = 16
    fileprivate static let elementLimit = 100_000

    package let name: String
    /// The element's own text in UTF-8.
    package fileprivate(set) var bytes: [UInt8] = []
    package fileprivate(set) var children: [XMLTree] = []

    fileprivate init(name: String) { self.name = name }

    /// Parses a document with expat; one with a document type, and so with entities, is refused.
    package init(parsing document: [UInt8]) throws(Malformed) {
        self = try Parser().parse(document)
    }

    package var text: String { String(decoding: bytes, as: UTF8.self) }

    package func all(_ name: String) -> [XMLTree] { children.filter { $0.name == name } }

    /// The text of the first child with this name.
    package subscript(name: String) -> String? { children.first { $0.name == name }?.text }
}

@safe private final class Parser {
    private let expat = unsafe XML_ParserCreate(nil)
    /// The open elements, below one that stands for the document.
    private var open = [XMLTree(name: "")]
    private var count = 0
    private var refusal: String?

    deinit { unsafe XML_ParserFree(expat) }

    private static func of(_ data: UnsafeMutableRawPointer?) -> Parser? {
        unsafe data.map { unsafe Unmanaged<Parser>.fromOpaque($0).takeUnretainedValue() }
    }

    func parse(_ document: [UInt8]) throws(XMLTree.Malformed) -> XMLTree {
        unsafe XML_SetUserData(expat, Unmanaged.passUnretained(self).toOpaque())
        unsafe XML_SetStartElementHandler(expat) { data, name, _ in
            unsafe Parser.of(data)?.begin(name.map { unsafe String(cString: $0) } ?? "")
        }
        unsafe XML_SetEndElementHandler(expat) { data, _ in unsafe Parser.of(data)?.end() }
        unsafe XML_SetCharacterDataHandler(expat) { data, text, count in
            guard let parser = unsafe Parser.of(data) else { return }
            unsafe parser.open[parser.open.count - 1].bytes += UnsafeRawBufferPointer(
                start: text, count: Int(count))
        }
        unsafe XML_SetStartDoctypeDeclHandler(expat) { data, _, _, _, _ in
            unsafe Parser.of(data)?.refuse("a document type is not allowed")
        }
        let status = unsafe XML_Parse(expat, document, Int32(clamping: document.count), 1)
        guard status == XML_STATUS_OK, let root = open[0].children.first else {
            let reason =
                unsafe refusal
                ?? XML_ErrorString(XML_GetErrorCode(expat)).map { unsafe String(cString: $0) }
            throw XMLTree.Malformed(
                description:
                    "line \(unsafe XML_GetCurrentLineNumber(expat)): \(reason ?? "no element")")
        }
        return root
    }

    private func begin(_ name: String) {
        open.append(XMLTree(name: String(name.split(separator: ":").last ?? "")))
        count += 1
        guard open.count > XMLTree.depthLimit + 1 || count > XMLTree.elementLimit else { return }
        refuse(
            "a document can have \(XMLTree.elementLimit) elements on \(XMLTree.depthLimit) levels")
    }

    private func end() {
        let element = open.removeLast()
        open[open.count - 1].children.append(element)
    }

    private func refuse(_ reason: String) {
        refusal = reason
        unsafe XML_StopParser(expat, 0)
    }
}
