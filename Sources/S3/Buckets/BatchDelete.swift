package import BucketMessages
import Bytes
import Model

/// Deletes many objects of one bucket with one change request, so that they share their syncs.
///
/// Only a delete that is allowed for the record that was read joins that request. Every other one,
/// and every one that the server refuses, runs by itself as ``BucketObject/delete(if:)``.
package struct BatchDelete: Sendable {
    package struct Item: Sendable {
        fileprivate let name: [UInt8]
        fileprivate let condition: @Sendable (NameRecord?) throws -> Void

        package init(
            _ name: [UInt8], if condition: @escaping @Sendable (NameRecord?) throws -> Void
        ) {
            self.name = name
            self.condition = condition
        }
    }

    /// A delete that may join the request, with the chunks that it leaves unused.
    private struct Plan: Sendable {
        let removal: Removal
        let extents: [Extent]
    }

    /// The number of reads, single deletes or deletes of chunks that run at a time.
    private static let window = 64

    private let bucket: BucketHandle

    package init(in bucket: BucketHandle) { self.bucket = bucket }

    /// Returns the result of each item; one that has failed already keeps its error.
    package func run(_ items: [Result<Item, any Error>]) async -> [Result<Void, any Error>] {
        precondition(items.count <= Removal.batchLimit, "the removals fit into one request")
        let plans = await items.mapConcurrently(window: Self.window) { try await plan($0.get()) }
        var results = plans.map { $0.map { _ in } }
        let planned = plans.indices.compactMap { index in
            (try? plans[index].get()).map { (index: index, plan: $0) }
        }
        var refused: [Int] = []
        var interrupted: [Int] = []
        do {
            // After an outage has failed the reads, the request would only wait for it once more.
            if let failure = results.first(where: \.isTemporaryFailure) { try failure.get() }
            for ((index, _), outcome) in zip(planned, try await remove(planned.map(\.plan))) {
                if outcome == .refused { refused.append(index) }
                if outcome == .unknown { interrupted.append(index) }
            }
        } catch {
            for (index, _) in planned { results[index] = .failure(error) }
        }
        let absent = await interrupted.mapConcurrently(window: Self.window) { index in
            let item = try items[index].get()
            return try await BucketObject(item.name, in: bucket).isConfirmedAbsent(
                for: item.condition)
        }
        for (index, isAbsent) in zip(interrupted, absent) where (try? isAbsent.get()) != true {
            results[index] = .failure(BucketError(.unknown, "the delete was interrupted"))
        }
        let repeated = await refused.mapConcurrently(window: Self.window) { index in
            let item = try items[index].get()
            try await BucketObject(item.name, in: bucket).delete(if: item.condition)
        }
        for (index, result) in zip(refused, repeated) { results[index] = result }
        return results
    }

    /// Reads an object's record, and returns `nil` if its delete has then run by itself.
    private func plan(_ item: Item) async throws -> Plan? {
        let object = BucketObject(item.name, in: bucket)
        let seen = try await bucket.records.read(object.key)
        do {
            _ = try object.successor(of: seen, if: item.condition) { _ in nil }
        } catch {
            try await object.commit(over: seen, cause: .client, if: item.condition) { _ in nil }
            return nil
        }
        return Plan(
            removal: Removal(object.key, expected: seen?.tag),
            extents: BucketObject.unusedChunks(of: seen, beside: nil))
    }

    /// Removes the records, and deletes the chunks of those that are known to be gone.
    private func remove(_ plans: [Plan]) async throws -> [Removal.Outcome] {
        guard !plans.isEmpty else { return [] }
        let loose = await bucket.cache.notes.announce(plans.flatMap(\.extents), in: bucket)
        let outcomes = try await send(plans.map(\.removal))
        var unused: [Extent] = []
        for (plan, outcome) in zip(plans, outcomes) {
            if outcome == .acknowledged { unused += plan.extents }
            if outcome == .unknown { bucket.cache.notes.leave(plan.extents, in: bucket) }
        }
        for lane in unused.batches(of: unused.count / Self.window + 1) {
            bucket.free(Array(lane), of: loose)
        }
        return outcomes
    }

    private func send(_ removals: [Removal]) async throws -> [Removal.Outcome] {
        let unknown = removals.map { _ in Removal.Outcome.unknown }
        do {
            let bytes = try await bucket.call(.remove(removals)).bytes
            let outcomes = bytes.readableBytesView.compactMap(Removal.Outcome.init)
            return outcomes.count == removals.count ? outcomes : unknown
        } catch {
            guard error.kind == .unknown else { throw error }
            return unknown
        }
    }
}
