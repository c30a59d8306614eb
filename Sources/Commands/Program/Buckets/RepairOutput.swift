import Backup
import Buckets
import ClusterClient
import CommandSupport
import Locks
import Model
import ReplicaControl

/// Prints what an undelete, a check or a rewind does with each name.
enum RepairOutput {
    /// Runs a repair, prints a line or JSON object for each name, and counts the outcomes.
    static func print<Value>(
        isJSON: Bool, _ repair: (@escaping ObjectReviver.Report) throws -> Value
    ) rethrows -> (result: Value, counts: [ObjectReviver.Outcome: Int]) {
        let counts = Mutex<[ObjectReviver.Outcome: Int]>([:])
        if isJSON { Terminal.out("[") }
        defer { if isJSON { Terminal.out("]") } }
        let result = try repair { name, outcome in
            let reason: String? =
                switch outcome {
                case .restored, .removed: nil
                case .lost(let reason): reason
                case .changed: "a client has changed it since the command began"
                }
            var json = JSONWriter()
            json.object {
                if let name { $0.field("name", String(decoding: name, as: UTF8.self)) }
                $0.field("status", outcome.description)
                if let reason { $0.field("reason", reason) }
            }
            let text = outcome.description + (reason.map { ": \($0)" } ?? "")
            let separator = counts.withLock { $0.isEmpty } ? "" : ","
            counts.withLock { $0[outcome.isLost ? .lost() : outcome, default: 0] += 1 }
            Terminal.out(
                isJSON
                    ? separator + json.text
                    : Terminal.line("\(ObjectSelection.quoted(name)): \(text)"))
        }
        return (result, counts.withLock { $0 })
    }

    /// Returns why objects may have been missed, if a history lacks some replicas.
    static func unreadReplicas(of history: BucketHistory) -> String? {
        guard !history.failures.isEmpty else { return nil }
        return
            "\(Quantity.count(history.failures.count, "replica")) of the names could not be read, "
            + "and may know more objects: run the command again once `weed status` is healthy"
    }

    /// Adds a name's outcome to a dry run.
    static func add(_ name: [UInt8]?, _ outcome: ObjectReviver.Outcome, to preview: Preview) {
        preview.add(ObjectSelection.quoted(name)) {
            if outcome == .changed { return "has just been changed, and would stay so" }
            guard case .lost(let reason) = outcome else { return "would be \(outcome)" }
            throw CommandFailure(reason.map { "cannot be brought back: \($0)" } ?? "is lost")
        }
    }
}
