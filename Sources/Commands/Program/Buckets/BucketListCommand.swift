import ClusterClient
import Buckets
import CommandSupport
import Flags
import Model
import ReplicaControl

/// `weed bucket list`: shows the buckets with their objects and bytes.
struct BucketListCommand: Runnable {
    static let command = Command(
        "list", "List the buckets, with their objects and bytes.",
        details: """
              weed bucket list

            The command reads every name, so its time grows with the number of objects. It counts neither \
            replicas nor unfinished uploads; `weed bucket info` shows the space on disk.
            """, BucketListCommand.init)

    private let admin: AdminFlags
    private let chosen: [String]

    init(_ flags: FlagReader) {
        admin = AdminFlags(flags)
        chosen = flags.arguments("bucket", isRequired: false, "The buckets to show. Default: all.")
    }

    func run() throws {
        let session = try BucketSession(admin)
        let names =
            chosen.isEmpty
            ? try session.run { try await BucketLife.all(session.link).map(\.description) } : chosen
        var table = TextTable("BUCKET", "OBJECTS#", "SIZE#", "ERROR")
        var json = JSONWriter()
        var failures = 0
        json.array { json in
            for name in names {
                json.object { json in
                    json.field("bucket", name)
                    do {
                        let patience = failures == 0 ? BucketSession.showPatience : .zero
                        let usage = try session.run(in: name) {
                            try await BucketLife($0).requireReachable(within: patience)
                            return try await BucketLife($0).usage()
                        }
                        json.field("objects", usage.objects)
                        json.field("bytes", usage.bytes)
                        table.add(name, "\(usage.objects)", Quantity.size(usage.bytes), "")
                    } catch {
                        failures += 1
                        json.field("error", "\(error)")
                        table.add(name, "", "", "\(error)")
                    }
                }
            }
        }
        table.omitIfBlank("ERROR")
        Terminal.out(admin.format == .json ? json.text : table.text)
        guard failures == 0 else {
            throw CommandFailure("\(Quantity.count(failures, "bucket")) could not be counted")
        }
    }
}
