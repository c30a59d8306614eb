import AdminClient
import ClusterClient
import Log
package import Model
import ReplicaControl
import Locks

/// Collects a command's per-volume results, and prints them as they arrive or as JSON at the end.
package final class Outcomes: Sendable {
    /// The result for one volume; `node` is set if the result concerns only the replica on that
    /// server.
    private struct Item {
        var volume: VolumeID
        var node: String?
        var text: String
        var isDone: Bool
    }

    private let format: OutputFormat
    private let items = Mutex<[Item]>([])

    package init(_ format: OutputFormat) { self.format = format }

    package var isEmpty: Bool { items.withLock { $0.isEmpty } }

    /// Records a success for a volume, or for its replica on `node`.
    package func done(_ volume: VolumeID, on node: PeerAddress? = nil, _ text: String) {
        add(Item(volume: volume, node: node?.http, text: text, isDone: true))
    }

    /// Records a failure for a volume, or for its replica on `node`.
    package func failed(_ volume: VolumeID, on node: PeerAddress? = nil, _ why: CommandFailure) {
        add(Item(volume: volume, node: node?.http, text: why.description, isDone: false))
    }

    private func add(_ item: Item) {
        if format == .text {
            let line = "volume \(item.volume)\(item.node.map { " on \($0)" } ?? ""): \(item.text)"
            let shown = Terminal.line(line)
            item.isDone ? Terminal.out(shown) : Terminal.error("weed: \(shown)", .error)
        }
        items.withLock { $0.append(item) }
    }

    /// Prints the JSON output if it was requested, and throws if any result is a failure.
    package func finish() throws(CommandFailure) {
        let items = items.withLock { $0 }
        if format == .json {
            var json = JSONWriter(pretty: true)
            json.array {
                for item in items {
                    $0.object {
                        $0.field("volume", item.volume)
                        if let node = item.node { $0.field("node", node) }
                        $0.field(item.isDone ? "result" : "error", item.text)
                    }
                }
            }
            Terminal.out(json.text)
        }
        let failures = items.count { !$0.isDone }
        guard failures == 0 else {
            throw CommandFailure("\(failures) of \(items.count) failed")
        }
    }
}

extension Outcomes {
    /// Runs `body`, and records its result for the volume.
    package func record(
        _ volume: VolumeID, on node: PeerAddress? = nil, _ body: () async throws -> String
    ) async {
        do {
            done(volume, on: node, try await body())
        } catch {
            failed(volume, on: node, CommandFailure(thrown: error))
        }
    }

    /// Runs `body` for several volumes concurrently, and records the results in order.
    package func record(
        each ids: [VolumeID], on node: PeerAddress? = nil,
        _ body: @escaping @Sendable (VolumeID) async throws -> String
    ) async {
        await Window.inOrder(ids, width: AdminSession.parallelJobs) {
            id -> (VolumeID, Result<String, CommandFailure>) in
            do {
                let text = try await body(id)
                return (id, .success(text))
            } catch {
                return (id, .failure(CommandFailure(thrown: error)))
            }
        } deliver: { id, result in
            switch result {
            case .success(let text): done(id, on: node, text)
            case .failure(let error): failed(id, on: node, error)
            }
        }
    }
}
