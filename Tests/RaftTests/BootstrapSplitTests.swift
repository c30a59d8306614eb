import Testing

@testable import Raft

@Suite("Unreachable addresses of a name, and clusters that exchange no Hello")
struct BootstrapSplitTests {
    private func loneMember(_ peers: [String]) -> Subject {
        var subject = Subject(memberOf: [1], .list(peers))
        subject.core(Sample.status(1, Sample.membership(1), leader: 1))
        return subject
    }

    @Test(arguments: [false, true])
    func aFailedAddressIsSkippedOnlyIfItsNameLeadsToOneMaster(isGroup: Bool) {
        var subject = Subject(.list(["a:1", "x:2", "c:3"])) { $0.names = ["x:2"] }
        let hosts = ["10.0.0.2", "10.0.0.4", "10.1.0.2"]
        subject.bootstrap.resolved("x:2", to: hosts, now: subject.now)
        let met: [NodeID] = isGroup ? [1, 2, 3, 4] : [1, 2, 3]
        subject.hear(Sample.hello(3, .blank, met: met), at: "c:3")
        subject.hear(Sample.hello(isGroup ? 4 : 2, .blank, met: met), at: "10.0.0.4:2")
        for address in ["x:2", "10.0.0.2:2"] {
            subject.hear(Sample.hello(2, .blank, met: met), at: address)
        }
        #expect(subject.pledge == nil)
        subject.fail("10.1.0.2:2", .other("timed out"))
        #expect((subject.pledge == nil) == isGroup)
    }

    @Test(arguments: [("127.0.1.1", true), ("10.0.0.2", false)])
    func aLoneMasterSkipsOnlyALoopbackAddressOfItsName(host: String, forms: Bool) {
        var subject = Subject(.list(["a:1"])) { $0.names = ["a:1"] }
        subject.bootstrap.resolved("a:1", to: ["10.0.0.1", host], now: subject.now)
        subject.hear(subject.bootstrap.hello(to: nil, dialedAs: ""), at: "10.0.0.1:1")
        subject.fail("\(host):1")
        #expect((subject.pledge != nil) == forms)
    }

    @Test(arguments: [[1], [1, 2]] as [[NodeID]])
    func aPeerThatKeepsRejectingIsReportedUnlessItIsAMember(voters: [NodeID]) {
        var subject = Subject(memberOf: voters, .list(["a:1", "b:2"]))
        for _ in 0...5 {
            #expect(subject.bootstrap.peerIssues.isEmpty)
            subject.run(1000)
            subject.bootstrap.refused(by: 2, boot: 200, at: "b:2", now: subject.now)
        }
        #expect(subject.bootstrap.peerIssues.map(\.kind) == (voters == [1] ? [.otherCluster] : []))
        #expect(subject.bootstrap.foreignPeers == (voters == [1] ? [2] : []))
        subject.run(5000)
        #expect(subject.bootstrap.peerIssues.isEmpty)
    }

    @Test(arguments: [false, true])
    func anotherMasterAtTheAdvertisedAddressIsReported(rejects: Bool) {
        var subject = loneMember(["a:1"])
        let due = subject.bootstrap.takeDueSamples(now: subject.now)
        #expect(Set(due) == ["a:1"])
        for node in [1, 2] as [NodeID] {
            #expect(subject.bootstrap.peerIssues.isEmpty)
            var hello = Sample.member(node, of: [node])
            hello.advertise = "a:1"
            if rejects {
                subject.bootstrap.sampleRejected(by: node, at: "a:1", now: subject.now)
            } else {
                subject.bootstrap.sampled(hello, now: subject.now)
            }
        }
        #expect(subject.bootstrap.peerIssues.first?.text.hasSuffix("its own -ip") == true)
        subject.run(30_000)
        #expect(subject.bootstrap.peerIssues.isEmpty)
    }

    @Test func rejectingItsOwnSampleIsNoSignOfAnotherCluster() {
        var subject = loneMember(["a:1"])
        subject.bootstrap.rejectedHost("10.0.0.254", now: subject.now)
        subject.bootstrap.sampleRejected(by: 1, at: "a:1", now: subject.now)
        #expect(subject.waiting.isEmpty)
    }
}
