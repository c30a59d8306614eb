import HTTPServer
package import Model
package import Needles
package import RPC
import ReplicaControl
import Replication

/// Decides what a volume server may tell SeaweedFS's tools, and what they may do to a thin replica.
///
/// `volume.fsck` deletes from the filer every file that one replica's index seems to lack. An
/// answer that could be misread is therefore refused. Changes of membership are for the leader's
/// `ToolRules` to decide.
package struct ToolGuard {
    let service: VolumeService

    package init(service: VolumeService) {
        self.service = service
    }

    private static func refusal(_ message: String) -> RPCError {
        RPCError(code: .failedPrecondition, message: message)
    }

    /// Throws unless a file that the replica lacks does not exist.
    package func requireCurrent(_ volume: Volume) async throws(RPCError) {
        let rule = await withCheckedContinuation { continuation in
            service.replicas.reads.awaitRule(of: volume) { continuation.resume(returning: $0) }
        }
        guard rule != .local || volume.isIncomplete else { return }
        throw ToolGuard.refusal(
            "the replica of volume \(volume.id) on \(service.url) may lack files that exist, "
                + "because it is stale or damaged: see `weed status`")
    }

    /// Returns the width in which the connected shells read an index; `known` is that of the data.
    package func shellWidth(known: OffsetWidth?) async throws(RPCError) -> OffsetWidth {
        let versions = await (service.master as? any ToolAdvisor)?.shellVersions() ?? []
        return try ToolGuard.width(among: versions.map { OffsetWidth(version: $0) } + [known])
    }

    /// Returns the one width on which all evidence agrees.
    package static func width(among evidence: [OffsetWidth?]) throws(RPCError) -> OffsetWidth {
        let widths = Set(evidence.compactMap(\.self))
        if widths.count == 1, let width = widths.first { return width }
        let problem =
            widths.isEmpty
            ? "this server does not know which index format your SeaweedFS build reads:"
            : "standard and large-disk builds of SeaweedFS are both in use, and misread each "
                + "other's indexes: use only shells of the cluster's build, or"
        throw refusal(
            "\(problem) start `weed volume` with -offsetBytes=4, or 5 if SeaweedFS's version "
                + "begins with 8000GB")
    }

    /// Throws for a thin replica, whose compaction would leave all garbage in the shards.
    package func requireCompactable(_ id: VolumeID) throws(RPCError) {
        guard let base = service.store.volume(id)?.base else { return }
        if base.kind == .objects {
            throw ToolGuard.refusal("volume \(id) is tiered: run `weed volume decode \(id)` first")
        }
        throw ToolGuard.refusal(
            "volume \(id) is erasure-coded: the masters vacuum it, or run `weed volume vacuum \(id)`"
        )
    }

    /// Returns the refusal for the index of a volume that the leader lists only to stop the check.
    package static func unverifiable(_ id: VolumeID) -> RPCError {
        refusal(
            "volume \(id) cannot be checked, because it is not served or its replicas differ: see "
                + "`weed status`; if it is lost for good, run `weed volume forget \(id)`")
    }

    /// Returns whether an upload may only overwrite, because it could be from `fs.mergeVolumes`.
    ///
    /// That command picks its own target, and would fill every thin replica with whole files. A
    /// filer sends the same header, and gets another file id after the refusal, as from SeaweedFS.
    static func refusesNewFile(_ part: MultipartHeaders, in volume: Volume) -> Bool {
        part.hasIdempotencyKey && volume.base != nil
    }

    static func newFileRefusal(_ id: VolumeID) -> NeedleError {
        .readOnly(
            id,
            reason:
                "it is erasure-coded or tiered, and takes new files after `weed volume decode \(id)`"
        )
    }
}
