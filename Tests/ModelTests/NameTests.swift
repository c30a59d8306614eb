import Model
import Testing

@Suite("Names are bytes") struct NameTests {
    @Test func equivalentSpellingsAreDifferentNames() {
        let names = ["\u{c5}", "A\u{30a}", "\u{212b}", "\u{c5}"]
        #expect(Set(names.map { VolumeName(collection: $0, id: 1) }).count == 3)
        #expect(ExactName.distinct(names).map(\.utf8.first) == [0x41, 0xc3, 0xe2])
    }

    /// U+0600 and the underscore behind it are one `Character`.
    @Test(arguments: ["a\u{600}", "\u{301}a", "a_\u{301}b", ".\u{301}"])
    func aFileNameGivesItsVolumeBack(collection: String) {
        let name = VolumeName(collection: collection, id: 12)
        #expect(VolumeName(baseName: name.description) == name)
        #expect(VolumeName.isValid(collection: collection))
    }

    @Test func noNewCollectionBeginsWithADot() {
        #expect(!VolumeName.isCreatable(collection: ".\u{301}a"))
        #expect(VolumeName.isCreatable(collection: "a.\u{301}"))
    }
}
