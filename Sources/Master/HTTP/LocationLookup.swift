import Model
import ReplicaControl
import Locks

/// Writes the locations of volumes as JSON.
package struct LocationLookup {
    private let core: MasterCore

    package init(_ core: MasterCore) { self.core = core }

    /// Serves `/vol/lookup`, which looks up several volumes and keys the results by volume id.
    package func reply(_ parameters: Parameters) -> Reply {
        let asked = Set(parameters.all("volumeId").map(Self.volumePart)).sorted()
        return .json(pretty: parameters.isPretty) {
            $0.object {
                for text in asked {
                    $0.key(text)
                    response(text, collection: parameters["collection"]).write(&$0)
                }
            }
        }
    }

    /// Returns the text before the comma of a file id such as `3,01637037d6`.
    static func volumePart(_ text: String) -> String {
        String(text.prefix { $0 != "," })
    }

    func response(
        _ text: String, collection: String
    ) -> (status: Int, retryAfter: Int?, write: (inout JSONWriter) -> Void) {
        func named(_ json: inout JSONWriter, _ body: (inout JSONWriter) -> Void) {
            json.object {
                if !text.isEmpty {
                    $0.field("volumeOrFileId", text)
                    $0.field("volumeId", text)
                }
                body(&$0)
            }
        }
        func refused(_ error: String) -> (inout JSONWriter) -> Void {
            { json in named(&json) { $0.field("error", error) } }
        }
        guard let volume = MasterHandler.volumeID(text) else {
            return (404, nil, refused("unknown volume id \(text)"))
        }
        switch core.lookUp(volume, collection: collection) {
        case .found(let places):
            return (
                200, nil,
                { json in
                    named(&json) {
                        $0.key("locations")
                        $0.locations(places)
                    }
                }
            )
        case .missing:
            let why = core.shared.withLock { $0.foreignClusterRefusal.map { "; \($0)" } ?? "" }
            return (404, nil, refused("volume id \(text) not found\(why)"))
        case .unavailable(let message):
            return (503, MasterHandler.unavailableRetry, refused(message))
        case .warmingUp(let seconds):
            return (503, seconds, refused("service \(LegacyError.warmingUp), please retry"))
        }
    }
}
