"""The tables of the S3 benchmark. The manual gets what a client sees, and the README beside this file gets the rest."""

import math

# A row has a figure for each server, by name. None is a time beyond the limit.
Cells = dict[str, float | None]
Rows = dict[str, Cells]
SHAPES = ("one-server", "three-machines", "slow-syncs")
DETAILS = ("CPU", "p99", "syncs")


def is_rate(title: str) -> bool:
    return title.endswith("per second")


def stored(value: float) -> float | None:
    return round(value, 3) if math.isfinite(value) else None


def figure(value: float | None) -> str:
    return "over the limit" if value is None else f"{value:,.{2 if value < 10 else 0}f}"


def ratios(title: str, cells: Cells) -> dict[str, float]:
    """The figure of each form of weed, divided by the best peer's."""
    peers = [value for name, value in cells.items() if not name.startswith("weed") and value]
    if not peers:
        return {}
    best = max(peers) if is_rate(title) else min(peers)
    return {name: math.inf if value is None else round(value / best, 2) for name, value in cells.items() if name.startswith("weed")}


def marked(title: str, ratio: float) -> str:
    is_loss = ratio < 1 if is_rate(title) else ratio > 1
    return f"**{ratio:.2f}**" if is_loss else f"{ratio:.2f}"


def table(rows: Rows) -> list[str]:
    names = list(next(iter(rows.values())))
    lines = [f"| Measure | {' | '.join(names)} | Ratio |", "|---" * (len(names) + 2) + "|"]
    for title in sorted(rows, key=lambda title: title.startswith(("Disk", "Peak"))):
        shares = " / ".join(marked(title, ratio) for ratio in ratios(title, rows[title]).values())
        lines.append(f"| {title} | {' | '.join(figure(rows[title][name]) for name in names)} | {shares or '–'} |")
    return [*lines, ""]


def is_detail(title: str) -> bool:
    return any(word in title for word in DETAILS)


def summary(rows: Rows) -> list[str]:
    return table({title: cells for title, cells in rows.items() if not is_detail(title)})


def details(rows: Rows) -> list[str]:
    return table({title: cells for title, cells in rows.items() if is_detail(title)})
