import Testing

/// Changes by id to a volume whose two servers reach the leader, but not each other.
@Suite(.serialized) struct BrokenLinkTests {
    @Test func aChangeSucceedsAsSoonAsTheLinkHasReturned() {
        World.play(racks: [2]) { world in
            let id = try world.makeVolume(1, on: [0, 1])
            world.network.separate([0], from: [1], until: world.now + 60 * second)
            let end = world.now + 60 * second
            try world.expect(try !world.attempt(0, in: id, on: 0), "a refusal")
            try world.run(for: end - world.now)
            try world.put(0, in: id, on: 0)
        }
    }
}
