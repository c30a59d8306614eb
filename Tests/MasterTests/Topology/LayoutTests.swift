import Model
import Platform
import Testing

@testable import Master

@Suite struct LayoutTests {
    private func slot(_ id: VolumeID, _ remaining: Int64, crowded: Bool = false) -> WritableSlot {
        WritableSlot(
            volume: id, isCrowded: crowded, remaining: remaining, averageFile: 1000,
            servers: ServerList([Int(id)]))
    }

    @Test func choiceEvensVolumesOut() {
        var random = SeededGenerator(seed: 3)
        var layout = Layout(key: LayoutKey())
        let start: [Int64] = [5_000_000, 3_000_000, 1_000_000]
        for (id, remaining) in start.enumerated() {
            layout.setWritable(slot(VolumeID(id), remaining))
        }
        // 20 MB in files of 1 KB: what is left must be about the same everywhere.
        for _ in 0..<20_000 {
            guard let position = layout.pick(random: &random, time: 1) else { return }
            layout.charge(position, count: 1, bytes: 0)
        }
        let left = layout.slots.map(\.remaining)
        // two runs of 128 files of 1 KB
        #expect((left.max() ?? 0) - (left.min() ?? 0) < 2 * 128_000, "\(left)")
    }

    @Test func everyVolumeIsPickedEquallyWhenAllAreAlike() {
        var random = SeededGenerator(seed: 5)
        var layout = Layout(key: LayoutKey())
        for id in 0..<10 { layout.setWritable(slot(VolumeID(id), 1 << 40)) }
        var counts = [Int](repeating: 0, count: 10)
        for _ in 0..<100_000 {
            guard let position = layout.pick(random: &random, time: 1) else { return }
            counts[position] += 1
            layout.charge(position, count: 1, bytes: 0)
        }
        #expect(counts.allSatisfy { (9_700...10_300).contains($0) }, "\(counts)")
    }

    @Test func aVolumeGetsRunsOfFiles() {
        var random = SeededGenerator(seed: 11)
        var layout = Layout(key: LayoutKey())
        for id in 0..<7 {
            layout.setWritable(slot(VolumeID(id), 1 << 30))
        }
        var picked: [VolumeID] = []
        for _ in 0..<20_000 {
            guard let position = layout.pick(random: &random, time: 1) else { return }
            picked.append(layout.slots[position].volume)
            layout.charge(position, count: 1, bytes: 0)
        }
        let changes = zip(picked, picked.dropFirst()).count(where: { $0 != $1 })
        #expect(changes <= 20_000 / 128 + 1, "\(changes) changes of volume")
        #expect(Set(picked).count == 7)
        // A volume that takes no files any more ends its run.
        layout.removeWritable(picked[picked.count - 1])
        if let next = layout.pick(random: &random, time: 1) {
            #expect(layout.slots[next].volume != picked[picked.count - 1])
        }
    }

    @Test func whatIsAskedForLaterGoesElsewhere() {
        var random = SeededGenerator(seed: 12)
        var layout = Layout(key: LayoutKey())
        for id in 0..<4 { layout.setWritable(slot(VolumeID(id), 1 << 40)) }
        var counts = [Int](repeating: 0, count: 4)
        for time in 0..<100 {
            guard let position = layout.pick(random: &random, time: UInt64(time)) else { return }
            counts[position] += 1
            layout.charge(position, count: 1, bytes: 0)
        }
        #expect(counts.allSatisfy { (15...35).contains($0) }, "\(counts)")
    }

    @Test func filesOfANewVolumeAreAsLargeAsThoseOfOthers() {
        var layout = Layout(key: LayoutKey())
        layout.setWritable(slot(1, 1 << 30))
        var new = slot(2, 1 << 30)
        new.averageFile = 0
        layout.setWritable(new)
        layout.charge(1, count: 2, bytes: 0)
        #expect(layout.slots[1].remaining == (1 << 30) - 2000)
    }

    @Test func noCountIsTooLargeForARun() {
        var random = SeededGenerator(seed: 1)
        var layout = Layout(key: LayoutKey())
        for id in 1...2 { layout.setWritable(slot(VolumeID(id), 1 << 30)) }
        guard let position = layout.pick(random: &random, time: 1) else {
            Issue.record("no volume is picked")
            return
        }
        for _ in 0..<3 { layout.charge(position, count: .max, bytes: .max) }
        #expect(layout.slots[position].remaining < 0)
    }

    @Test func removalKeepsTheOthers() {
        var layout = Layout(key: LayoutKey())
        for id in 1...4 { layout.setWritable(slot(VolumeID(id), 1, crowded: id == 2)) }
        #expect(layout.crowded == 1)
        layout.removeWritable(2)
        layout.removeWritable(9)
        #expect(layout.writables == [1, 3, 4])
        #expect(layout.crowded == 0)
        layout.removeWritable(4)
        layout.removeWritable(1)
        layout.removeWritable(3)
        #expect(layout.slots.isEmpty)
    }

    @Test func hugeWishesDoNotOverflow() {
        var layout = Layout(key: LayoutKey())
        layout.setWritable(slot(1, 5))
        layout.charge(0, count: .max, bytes: .max)
        layout.charge(0, count: .max, bytes: .max)
        #expect(layout.slots[0].remaining < 0)
    }
}
