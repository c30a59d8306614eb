import Model
import Testing

/// Masters and volume servers of different releases exchange these reports, so their phrases must not change.
@Suite struct DirectoryProblemTests {
    private let missing = DirectoryProblem.missing(volumes: "3, 4", in: "/d")

    @Test func reportsOfUnservedFilesHideContent() {
        let written = [
            DirectoryProblem.unusable("no access"), DirectoryProblem.unsupported(volumes: "3"),
            DirectoryProblem.unopenable(3, "bad superblock"),
            DirectoryProblem.duplicates(files: "3.dat"),
        ]
        let released = [
            "not used, and its volumes are not served: no access",
            "volume 3 is unavailable: bad superblock",
            "not served, as erasure-coded or in a remote tier: volumes 3",
        ]
        for report in written + released {
            #expect(LegacyError.hidesContent(report, at: "/d"))
        }
        for report in [missing, "the disk is full"] {
            #expect(!LegacyError.hidesContent(report, at: "/d"))
        }
    }

    @Test func onlyTheListOfMissingVolumesIsRemoved() {
        #expect(LegacyError.withoutMissingVolumes(missing) == "")
        #expect(LegacyError.withoutMissingVolumes("it is full; \(missing)") == "it is full")
        #expect(LegacyError.withoutMissingVolumes("one; two; three") == "one; two; three")
    }
}
