import Allocation
import Model
import Testing

@testable import Master

@Suite struct WarmUpTests {
    /// Returns how long uploads wait once the servers at `reported` have, all at the start.
    private func delay(of urls: [String], hostIDs: [String] = [], reported: [Int]) -> Duration? {
        var catalog = Catalog()
        for (index, url) in urls.enumerated() {
            var row = DirectoryRow(name: url, serverID: url, url: url)
            row.hostID = hostIDs.isEmpty ? "" : hostIDs[index]
            _ = catalog.apply(.putDirectory(row))
        }
        let now = ContinuousClock.now
        var warmUp = WarmUp(
            seconds: 15, awaited: WarmUp.servers(in: catalog, remembered: []), in: catalog, now: now
        )
        for url in reported.map({ urls[$0] }) {
            _ = warmUp.reported(ServerIdentity(id: url, url: url, directories: [url]), now: now)
        }
        return warmUp.uploadDelay(now: now)
    }

    @Test func uploadsWaitForMostMachinesHoweverManyDisksTheyHave() {
        let urls = ["a:1", "a:2", "a:3", "a:4", "b:1", "c:1"]
        #expect(delay(of: urls, reported: [4, 5]) == .seconds(2))
        #expect(delay(of: urls, reported: [0, 1, 2, 3]) == .seconds(15))
    }

    @Test func hostIDsTellMachinesApartThatShareAnAddress() {
        let urls = (1...6).map { "h:\($0)" }
        let hostIDs = ["a", "a", "a", "a", "b", "c"]
        #expect(delay(of: urls, hostIDs: hostIDs, reported: [4, 5]) == .seconds(2))
    }

    @Test func aSingleMachineWaitsForMostOfItsDisks() {
        let urls = ["a:1", "a:2", "a:3"]
        #expect(delay(of: urls, reported: [0]) == .seconds(15))
        #expect(delay(of: urls, reported: [0, 1]) == .seconds(2))
    }
}
