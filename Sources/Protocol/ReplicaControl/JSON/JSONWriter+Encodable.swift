extension JSONWriter {
    /// Writes a document, with its properties in the order of their declaration.
    ///
    /// Properties that are `nil` are omitted. `JSONEncoder` cannot serve here: it keeps no order of
    /// keys, and escapes other characters than SeaweedFS.
    package mutating func encode(_ document: some Encodable) { encode(document, into: nil) }

    /// Writes a field whose value is a document.
    package mutating func field(_ name: String, document: some Encodable) {
        key(name)
        encode(document)
    }

    /// Writes a document's properties into the object that is open.
    package mutating func fields(of document: some Encodable) { encode(document, into: .object) }

    private mutating func encode(_ document: some Encodable, into container: Container?) {
        let encoder = StreamingEncoder()
        // Swapping lends the buffer to the encoder, where an assignment would copy it.
        swap(&self, &encoder.json)
        defer { swap(&self, &encoder.json) }
        do {
            if let container {
                encoder.open = container
                try document.encode(to: encoder)
            } else {
                try encoder.write(document)
            }
        } catch {
            preconditionFailure("\(type(of: document)) cannot be encoded: \(error)")
        }
    }
}

/// Writes each value as soon as it is encoded, without building a tree.
///
/// That rules out nested containers and superclasses, which the conformances that the compiler
/// derives for structs never ask for.
private final class StreamingEncoder: Encoder, SingleValueEncodingContainer {
    var json = JSONWriter()
    /// The container that the current value has begun.
    var open: JSONWriter.Container?

    var codingPath: [any CodingKey] { [] }
    var userInfo: [CodingUserInfoKey: Any] { [:] }

    func write(_ value: some Encodable) throws {
        let outer = open
        open = nil
        try value.encode(to: self)
        if let open { json.end(open) }
        open = outer
    }

    /// Begins the current value's container, unless the value has asked for it before.
    private func begin(_ container: JSONWriter.Container) {
        assert(open == nil || open == container, "a value is an object or an array, not both")
        if open == nil { json.begin(container) }
        open = container
    }

    func container<Key: CodingKey>(keyedBy _: Key.Type) -> KeyedEncodingContainer<Key> {
        begin(.object)
        return KeyedEncodingContainer(Fields(encoder: self))
    }

    func unkeyedContainer() -> any UnkeyedEncodingContainer {
        begin(.array)
        return Elements(encoder: self)
    }

    func singleValueContainer() -> any SingleValueEncodingContainer { self }

    func encodeNil() { json.null() }
    func encode(_ value: Bool) { json.value(value) }
    func encode(_ value: String) { json.value(value) }
    func encode(_ value: Double) { json.value(value) }
    func encode(_ value: Float) { json.value(Double(value)) }
    func encode(_ value: some BinaryInteger & Encodable) { json.value(value) }
    func encode(_ value: some Encodable) throws { try value.encode(to: self) }
}

private func unsupported(_ function: String = #function) -> Never {
    preconditionFailure("JSONWriter does not support \(function): encode a nested type instead")
}

private struct Fields<Key: CodingKey>: KeyedEncodingContainerProtocol {
    let encoder: StreamingEncoder

    var codingPath: [any CodingKey] { [] }

    func encodeNil(forKey key: Key) {
        encoder.json.key(key.stringValue)
        encoder.json.null()
    }

    func encode(_ value: some Encodable, forKey key: Key) throws {
        encoder.json.key(key.stringValue)
        try encoder.write(value)
    }

    // Long listings consist mostly of the following types, which need no container of their own.
    func encode(_ value: Bool, forKey key: Key) { encoder.json.field(key.stringValue, value) }
    func encode(_ value: String, forKey key: Key) { encoder.json.field(key.stringValue, value) }
    func encode(_ value: Int, forKey key: Key) { encoder.json.field(key.stringValue, value) }
    func encode(_ value: UInt64, forKey key: Key) { encoder.json.field(key.stringValue, value) }

    func nestedContainer<Inner: CodingKey>(keyedBy _: Inner.Type, forKey _: Key)
        -> KeyedEncodingContainer<Inner>
    { unsupported() }
    func nestedUnkeyedContainer(forKey _: Key) -> any UnkeyedEncodingContainer { unsupported() }
    func superEncoder() -> any Encoder { unsupported() }
    func superEncoder(forKey _: Key) -> any Encoder { unsupported() }
}

private struct Elements: UnkeyedEncodingContainer {
    let encoder: StreamingEncoder
    var count = 0

    var codingPath: [any CodingKey] { [] }

    mutating func encodeNil() {
        encoder.json.null()
        count += 1
    }

    mutating func encode(_ value: some Encodable) throws {
        try encoder.write(value)
        count += 1
    }

    func nestedContainer<Key: CodingKey>(keyedBy _: Key.Type) -> KeyedEncodingContainer<Key> {
        unsupported()
    }
    func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer { unsupported() }
    func superEncoder() -> any Encoder { unsupported() }
}
