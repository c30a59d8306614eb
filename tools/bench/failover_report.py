"""The table of the failover benchmark."""

from typing import Any

KILLED, FROZEN, RESTARTED = EVENTS = ("Leader killed", "Leader frozen", "All killed and restarted")
STORES = ("weed", "SeaweedFS", "etcd", "etcd with weed's timeouts")
# The median seconds, by store and event. None is a time beyond the limit.
Rows = dict[str, dict[str, float | None]]
# This stands in place of a figure for which no run is recorded.
UNMEASURED = "FIGURE"


def cell(run: dict[str, Any] | None, store: str, event: str) -> str:
    """The time, to two significant digits."""
    if not run:
        return UNMEASURED
    seconds = run["rows"][store][event]
    return f"over {run['limit']:g} s" if seconds is None else f"{float(f'{seconds:.2g}'):g} s"


def table(run: dict[str, Any] | None) -> list[str]:
    return [f"| Store | {' | '.join(EVENTS)} |", "|---" * (len(EVENTS) + 1) + "|",
            *(f"| {store} | {' | '.join(cell(run, store, event) for event in EVENTS)} |" for store in (run["rows"] if run else STORES)), ""]
