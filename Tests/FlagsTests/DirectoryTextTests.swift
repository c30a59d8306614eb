import Testing

@testable import Flags

/// Addresses and patterns in the place of a directory that a command writes to.
@Suite struct DirectoryTextTests {
    private struct Write: Runnable {
        static let command = Command("write", "Writes.", Write.init)

        init(_ flags: FlagReader) {
            _ = flags.path("dir", isList: true, for: .store, "Data.")
            _ = flags.path("mdir", for: .store, "State.")
            _ = flags.path("out", default: ".", for: .output, "Results.")
            _ = flags.path("from", "Source.")
        }

        func run() {}
    }

    /// Returns the refusal, or else the warnings.
    private func outcome(_ word: String, existing: String = "", store: String = "") -> String {
        let sources = FlagSources(
            variable: { _ in nil }, text: { _ in "" }, holdsStore: { $0 == store },
            exists: { [existing, store].contains($0) })
        do {
            guard case .run(_, let notes) = try Write.command.read([word], sources: sources) else {
                return "help"
            }
            return notes.joined()
        } catch {
            return "refused: \(error)"
        }
    }

    @Test(arguments: [
        ("-dir=/mnt/d{1...3}", "-dir=/mnt/d1,/mnt/d2,/mnt/d3"),
        ("-dir=/d{09..10}/weed", "-dir=/d09/weed,/d10/weed"), ("-dir=/d{a,b}", "-dir=/da,/db"),
        ("-dir=/d1 /d2", "-dir=/d1,/d2"), ("-dir=/d1:/d2;/d3", "-dir=/d1,/d2,/d3"),
        ("-dir=/d*", "with commas"), ("-dir=/d?/weed", "with commas"),
        ("-dir=/d[1-4]", "with commas"), ("-dir=/d{3..1}", "with commas"),
        ("-dir=/d{1..999999}", "with commas"), ("-dir=/mnt/$DISK/weed", "the full path"),
        ("-dir=/d1,http://node2/d", "is an address"), ("-mdir=/a,/b", "one directory"),
        ("-mdir=s3://offsite/x", "./s3://offsite/x"), ("-out=me@host:backup", "is an address"),
        ("-out=s3:10.0.0.11:9000/x", "is an address"), ("-out=file:///srv/x", "itself, /srv/x"),
        ("-out=day{1..2}", "one directory"), ("-out=nas10:22/x", "is an address"),
        ("-out=10.0.0.10:90/b", "is an address"),
    ])
    func aRefusalNamesTheFormThatWorks(word: String, advice: String) {
        let text = outcome(word)
        #expect(text.hasPrefix("refused: ") && text.contains(advice), "\(text)")
    }

    @Test(arguments: [
        "-dir=/d1, /d2", "-dir=/My Disk/weed", "-mdir=./s3://offsite/x",
        "-mdir=/by-path/pci-0:1/weed",
        "-out=backup-2027-01-09T10:30:00", "-out=Photos [2024]", "-out=a,b", "-out=/srv/{old}",
        "-from=/d*", "-from=a:b",
    ])
    func anOddNameIsStillAPath(word: String) { #expect(outcome(word) == "") }

    @Test func onlyDataExcusesThePatternOfAStore() {
        #expect(outcome("-dir=/d{1..2}", existing: "/d{1..2}").hasPrefix("refused"))
        #expect(outcome("-out=/d{1..2}", existing: "/d{1..2}") == "")
        #expect(outcome("-dir=/d{1,2}", store: "/d{1").hasPrefix("-dir: using the directory"))
        #expect(outcome("-dir=/d1,/e*", store: "/d1").hasPrefix("refused"))
        #expect(outcome("-mdir=s3://x", store: "s3://x").hasPrefix("refused"))
    }
}
