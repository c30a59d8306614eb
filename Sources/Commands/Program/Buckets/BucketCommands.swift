import CommandSupport
import Flags

/// The commands below `weed bucket`, with the names that other tools give them.
enum BucketCommands {
    static let group = Command(
        "bucket", "Create, inspect, configure and repair S3 buckets.",
        commands: [
            BucketListCommand.command, BucketInfoCommand.command, BucketSetCommand.create,
            BucketSetCommand.set, BucketDeleteCommand.command,
            BucketCheckCommand.command, BucketUndeleteCommand.command, SweepCommand.command,
            BucketRewindCommand.command, BucketHistoryCommand.command,
        ],
        absent: [
            "quota": "use `weed bucket set <bucket> -quota=<size>`",
            "set-quotas": "use `weed bucket set <bucket> -quota=<size>`",
            "replication": "use `weed bucket set <bucket> -replication=001`",
            "public": publicAdvice, "anonymous": publicAdvice, "policy": publicAdvice,
            "allow": "use `weed key create <name> -bucket=<bucket>`",
            "backup": "use `weed backup -dir=<directory> -bucket=<bucket>`",
            "restore": "use `weed restore -dir=<backup> -bucket=<bucket>`",
            "export": "use `weed export -bucket=<bucket> -o=<directory>/`",
        ]
    ).accepting([
        "ls": BucketListCommand.command, "du": BucketListCommand.command,
        "stat": BucketInfoCommand.command, "stats": BucketInfoCommand.command,
        "status": BucketInfoCommand.command, "show": BucketInfoCommand.command,
        "get": BucketInfoCommand.command, "describe": BucketInfoCommand.command,
        "add": BucketSetCommand.create, "make": BucketSetCommand.create,
        "mb": BucketSetCommand.create, "new": BucketSetCommand.create,
        "update": BucketSetCommand.set, "edit": BucketSetCommand.set,
        "configure": BucketSetCommand.set, "rb": BucketDeleteCommand.command,
        "rm": BucketDeleteCommand.command, "remove": BucketDeleteCommand.command,
    ])

    private static let publicAdvice = "use `weed bucket set <bucket> -public`"
}
