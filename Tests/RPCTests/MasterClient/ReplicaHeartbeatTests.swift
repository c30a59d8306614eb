import MasterClient
import Model
import PeerCalls
import RPC
import ReplicaControl
import Locks
import Testing
import WireMessages

@Suite(.timeLimit(.minutes(2))) struct ReplicaHeartbeatTests {
    private func replicaReport(
        _ ids: [VolumeID], absences: [VolumeID: Absence] = [:]
    ) -> ServerReport {
        var result = report(ids.map { VolumeInfo(id: $0, size: 800, fileCount: 3) })
        result.level = .current
        for id in ids { result.replicas[id]?.status = ReplicaStatus(openID: OpenID(id) + 100) }
        result.absences = absences
        return result
    }

    @Test("A changed status is sent at once, with no other volume")
    func changedStatus() async throws {
        let pair = try await HeartbeatPair(topologyID: "cluster")
        var hearing = Hearing(pair.master)
        var current = replicaReport(Array(1...2000))
        pair.client.update(current)
        let first = await hearing.heartbeat()
        #expect(first.takesDirectives && first.replicaStatuses == current.statuses)

        current.replicas[7]?.status?.phase = .suspended
        pair.client.update(current)
        let changed = await hearing.heartbeat()
        #expect(changed.takesDirectives && changed.volumes.isEmpty && !changed.hasNoVolumes_p)
        #expect(changed.replicaStatuses == current.statuses.filter { $0.key == 7 })
        #expect(changed.changedVolumes.map(\.fileCount) == [3])

        current.replicas[9]?.isMarked = true
        pair.client.update(current)
        let marked = await hearing.heartbeat().changedVolumes
        #expect(marked.map(\.id) == [9] && marked.map(\.isMarkedReadOnly) == [true])
        await pair.end()
    }

    @Test("A volume that goes says why, and one that comes has its status")
    func absences() async throws {
        let pair = try await HeartbeatPair(topologyID: "cluster")
        var hearing = Hearing(pair.master)
        pair.client.update(replicaReport([1], absences: [2: .opening, 3: .failed]))
        #expect(await hearing.heartbeat().volumeAbsences == [2: .opening, 3: .failed])

        pair.client.update(replicaReport([2], absences: [1: .unmounted, 3: .failed]))
        let delta = await hearing.heartbeat()
        #expect(delta.deletedVolumes.map(\.id) == [1] && delta.volumeAbsences == [1: .unmounted])
        #expect(delta.replicaStatuses == [2: ReplicaStatus(openID: 102)])

        pair.client.update(replicaReport([2], absences: [1: .unmounted]))
        let full = await hearing.heartbeat()
        #expect(full.volumes.map(\.id) == [2] && full.volumeAbsences == [1: .unmounted])
        #expect(!full.isStopping)
        await pair.end()
        #expect(await hearing.heartbeat { $0.hasNoVolumes_p }.isStopping)
    }

    @Test("SeaweedFS gets the deltas that it knows, and none for a status")
    func seaweedFS() async throws {
        let pair = try await HeartbeatPair()
        var hearing = Hearing(pair.master)
        var current = replicaReport([1])
        pair.client.update(current)
        _ = await hearing.heartbeat()
        current.replicas[1]?.status?.hints = 4
        pair.client.update(current)
        current.volumes.append(VolumeInfo(id: 2))
        pair.client.update(current)
        let delta = await hearing.heartbeat()
        #expect(delta.newVolumes.map(\.id) == [2] && delta.changedVolumes.isEmpty)
        await pair.end()
    }

    @Test("A leader that names its new cluster only in the response hears of changes too")
    func newCluster() async throws {
        let pair = try await HeartbeatPair()
        pair.master.react(.member(.with { $0.topologyID = "cluster" }))
        var hearing = Hearing(pair.master)
        var current = replicaReport([1])
        pair.client.update(current)
        #expect(await hearing.heartbeat().replicaStatuses == current.statuses)
        current.replicas[1]?.status?.phase = .fenced
        pair.client.update(current)
        #expect(await hearing.heartbeat().replicaStatuses == current.statuses)
        await pair.end()
    }

    @Test("The authority of each response is passed on, but not that of a redirect")
    func authority() async throws {
        let pair = try await HeartbeatPair(topologyID: "cluster")
        let responses = [5, 0, 6].map { authority in
            MasterPb_HeartbeatResponse.with {
                $0.topologyID = "cluster"
                $0.catalogAuthority = UInt64(authority)
            }
        }
        let other = try await HeartbeatPair(topologyID: "cluster")
        other.master.react(.updates(responses))
        let leader = Quiet.address(other.server.port, port: 9334).long
        other.master.lead(leader, topologyID: "cluster")
        pair.master.react(.respond(.with { $0.leader = leader }))
        let heard = Mutex<[UInt64]>([])
        pair.client.observeCatalogAuthority { authority in heard.withLock { $0.append(authority) } }
        for count in 1...3 {
            pair.client.update(replicaReport(Array(1...VolumeID(count))))
            await until { heard.withLock { $0.count } >= count }
        }
        #expect(heard.withLock { $0 } == [5, 0, 6])
        await until { pair.client.membership?.catalogAuthority == 6 }
        await pair.end()
        await other.end()
    }
}
