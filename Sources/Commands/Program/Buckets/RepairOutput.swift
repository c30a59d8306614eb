import Backup
import Buckets
import ClusterClient
import CommandSupport
import Locks
import Model
import ReplicaControl

/// Prints what a ``BucketRepair`` does with each name.
enum RepairOutput {
    /// Runs a repair, prints a line or JSON object for each name, and counts the outcomes.
    static func print<Value>(
        isJSON: Bool, _ repair: (@escaping BucketRepair.Report) throws -> Value
    ) rethrows -> (result: Value, counts: [BucketRepair.Outcome: Int]) {
        let counts = Mutex<[BucketRepair.Outcome: Int]>([:])
        if isJSON { Terminal.out("[") }
        defer { if isJSON { Terminal.out("]") } }
        let result = try repair { name, outcome in
            var json = JSONWriter()
            json.object {
                if let name { $0.field("name", String(decoding: name, as: UTF8.self)) }
                $0.field("status", outcome.rawValue)
            }
            let separator = counts.withLock { $0.isEmpty } ? "" : ","
            counts.withLock { $0[outcome, default: 0] += 1 }
            Terminal.out(
                isJSON
                    ? separator + json.text
                    : Terminal.line("\(ObjectSelection.quoted(name)): \(outcome)"))
        }
        return (result, counts.withLock { $0 })
    }

    /// Adds a name's outcome to a dry run.
    static func add(_ name: [UInt8]?, _ outcome: BucketRepair.Outcome, to preview: Preview) {
        preview.add(ObjectSelection.quoted(name)) {
            guard outcome != .lost else { throw CommandFailure("is lost") }
            return "would be \(outcome)"
        }
    }
}
