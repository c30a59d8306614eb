import Allocation
import Model
import Raft

/// Decides when a leader hands over to a master that can work with more machines.
///
/// All masters take the same ``MachineSurvey``, whose result does not depend on who leads. A
/// successor therefore finds no reason to hand back, and a machine that is down changes nothing.
struct LeaderIsolation {
    /// The master that should lead instead.
    enum Successor: Equatable {
        case master(NodeID)
        /// The leader reaches no master to ask, and any other can only do better.
        case any
    }

    /// The result of the previous survey, which the next one has to confirm.
    private(set) var candidate: Successor?

    /// Takes the results of one survey of `machines`, and returns the successor once two agree.
    ///
    /// `followers` has the voters that are fit to lead and have taken the survey. `isAlone` means
    /// that no follower has responded, although Raft reaches them.
    mutating func successor(
        to own: MachineSurvey, followers: [MachineSurvey], isAlone: Bool, machines: [DirectoryRow]
    ) -> Successor? {
        let found =
            isAlone
            ? Self.blindChoice(own, machines) : Self.choice(own, followers, machines)
        guard found != nil, candidate != nil else {
            candidate = found
            return nil
        }
        candidate = nil
        return found
    }

    private static func blindChoice(_ own: MachineSurvey, _ machines: [DirectoryRow]) -> Successor?
    {
        let others = machines.filter { !own.isOnMachine(of: $0) }
        let unreached = others.count { !own.reached.contains($0.id) }
        return unreached * 2 > others.count ? .any : nil
    }

    private static func choice(
        _ own: MachineSurvey, _ followers: [MachineSurvey], _ machines: [DirectoryRow]
    ) -> Successor? {
        let all = [own] + followers
        let ranked = followers.map { (score: score(of: $0, among: all, machines), id: $0.master) }
        guard let best = ranked.max(by: { ($0.score, $1.id) < ($1.score, $0.id) }),
            best.score > score(of: own, among: all, machines)
        else { return nil }
        return .master(best.id)
    }

    /// Counts two points for each machine that works with a master, less two for each master that cannot call it.
    ///
    /// A machine that only its own master reaches costs a point instead, because that master would
    /// keep using a server which is of no use to the others.
    private static func score(
        of survey: MachineSurvey, among all: [MachineSurvey], _ machines: [DirectoryRow]
    ) -> Int {
        var points = -2 * all.count { $0.unreachedMasters.contains(survey.master) }
        for machine in machines where survey.reached.contains(machine.id) {
            let outside = all.filter { !$0.isOnMachine(of: machine) }
            let isProven = outside.isEmpty || outside.contains { $0.reached.contains(machine.id) }
            points += isProven ? 2 : -1
        }
        return points
    }
}
