import FoundationEssentials
import TestSupport
import Testing

@testable import Master

@Suite struct SeaweedFSMasterStateTests {
    private let root: TemporaryDirectory

    init() throws { root = try TemporaryDirectory("original") }

    private func write(_ text: String, to path: String) throws {
        let folder = root.file(path).split(separator: "/").dropLast().joined(separator: "/")
        try FileManager.default.createDirectory(
            atPath: "/" + folder, withIntermediateDirectories: true)
        try Files.write(Array(text.utf8), to: root.file(path))
    }

    private var found: SeaweedFSMasterState? { SeaweedFSMasterState.find(in: root.path) }

    /// An entry of its older log.
    private func entry(_ id: Int) -> String {
        let command = #"{"maxVolumeId":\#(id),"topologyId":"a6e04e18-0d0b-462b-9a33-951fdfab21a8"}"#
        return "      57\n\u{8}\u{4}\u{1a}\u{b}MaxVolumeId\"F\(command)\n"
    }

    @Test func nothingIsFoundWhereNoMasterWas() throws {
        #expect(found == nil)
        #expect(SeaweedFSMasterState.find(in: "/nowhere") == nil)
        // Others have files of such names, too.
        try write("a line of somebody's", to: "log")
        try write("", to: "music/log")
        try write("", to: "m/log")
        #expect(found == nil && !SeaweedFSMasterState.isThere(in: root.path))
    }

    @Test func theLargestIDIsReadFromTheOlderLog() throws {
        try write((0...21).map(entry).joined(), to: "m9333/log")
        #expect(found == SeaweedFSMasterState(directory: root.file("m9333"), largest: 21))
        #expect(SeaweedFSMasterState.isThere(in: root.path))
        // What follows damage counts as well.
        try write(
            entry(4) + "\u{0}\u{1}{{\"maxVol" + entry(19) + "\"maxVolumeId\":", to: "m9333/log")
        #expect(found?.largest == 19)
    }

    /// `{"maxVolumeId":4711,"topologyId":…` in Base64.
    private let snapshot =
        #"3e6bd189\#n{"lastIndex":4,"state":"eyJtYXhWb2x1bWVJZCI6NDcxMSwidG9wb2xvZ3kifQ=="}"#

    @Test func snapshotsAreRead() throws {
        try write(snapshot, to: "m9333/snapshot/0_4.ss")
        #expect(found?.largest == 4711)
        try write(#"{"maxVolumeId":5000}"#, to: "m9333/snapshots/2-8192-17/state.bin")
        try write("{}", to: "m9333/snapshots/2-8192-17/meta.json")
        #expect(found?.largest == 5000)
    }

    /// One database for the other log, and several masters of one machine.
    @Test func theLargestOfAllCounts() throws {
        let page = String(repeating: "\u{0}", count: (1 << 20) - 9)
        try write(
            page + #"\#u{c0}Data\#u{5a}{"maxVolumeId":28,"topologyId":""}"#, to: "m9333/logs.dat")
        #expect(found?.largest == 28)
        try write(entry(30), to: "m9334/log")
        #expect(found == SeaweedFSMasterState(directory: root.file("m9334"), largest: 30))
        // Before there was a directory for each port.
        try write(entry(31), to: "log")
        #expect(found?.largest == 31)
    }

    @Test func whatCannotBeReadIsNamed() throws {
        try write("\u{0}\u{0}", to: "m9333/logs.dat")
        #expect(found == SeaweedFSMasterState(directory: root.file("m9333")))
        try write("", to: "m9333/log/oops")
        #expect(found?.largest == nil)
        #expect(found?.problems.first?.contains("m9333/log") == true)
        try write(#"{"maxVolumeId":99999999999}"#, to: "m9333/logs.dat")
        #expect(found?.largest == nil)
    }
}
