import Platform

extension Array where Element: Sendable {
    /// Runs `work` for each element on a thread of its own, so that their disks work side by side.
    func mapOnThreads<Value: Sendable>(_ work: @escaping @Sendable (Element) -> Value) -> [Value] {
        guard count > 1 else { return map(work) }
        let results = map { element in
            let done = Completion<Value>()
            SystemThread.offload(name: "directory") { done.complete(work(element)) }
            return done
        }
        return results.map { $0.wait() }
    }
}
