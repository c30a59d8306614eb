import FoundationEssentials
import Model

/// The JSON of key files, policies and settings.
enum JSONTargets {
    static let all = [FuzzTarget(name: "json", run: document)]

    static func document(_ input: ByteInput) {
        let form = UnicodeForm(of: input.all)
        let utf8 = form.utf8(input.all)
        let tolerant = try? JSON(input.all, keepsUnreadable: true)
        if let tolerant { checkPlaces(of: tolerant, in: utf8) }
        precondition(
            (0..<4).contains(input.all.count - form.encoded(utf8).count), "a length changes")
        do {
            let strict = try JSON(input.all)
            precondition(strict == tolerant, "tolerance changes a valid document")
        } catch {
            let lines = utf8.count { $0 == UInt8(ascii: "\n") } + 1
            precondition((1...lines).contains(error.line), "a fault is on no line")
        }
    }

    /// Checks that each string is what another reader finds at its place, and that it can be quoted.
    private static func checkPlaces(of json: JSON, in utf8: [UInt8]) {
        let source = String(decoding: utf8[json.range], as: UTF8.self)
        if let text = json.text {
            for written in [source, JSON.quoted(text), JSON.quoted(text, inASCII: true)] {
                let other = try? JSONDecoder().decode(String.self, from: Data(written.utf8))
                precondition(other == text, "JSONDecoder reads another string")
            }
        }
        for field in json.fields ?? [] {
            precondition(utf8[field.start] == UInt8(ascii: "\""), "a name is not at its place")
        }
        var end = json.range.lowerBound
        for part in json.items ?? json.fields?.map(\.value) ?? [] {
            precondition(end < part.range.lowerBound, "values overlap")
            end = part.range.upperBound
            checkPlaces(of: part, in: utf8)
        }
        precondition(end < json.range.upperBound, "a value is outside of its container")
    }
}
