"""The tables of the S3 benchmark. The manual gets what a client sees, the README beside this file gets the rest, and the manual names all losses."""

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


def table(rows: Rows) -> list[str]:
    if not rows:
        return []
    names = list(next(iter(rows.values())))
    lines = [f"| Measure | {' | '.join(names)} | Ratio to the best peer |", "|---" * (len(names) + 2) + "|"]
    for title, cells in rows.items():
        shares = " / ".join(f"{ratio:.2f}" for ratio in ratios(title, cells).values())
        lines.append(f"| {title} | {' | '.join(figure(cells[name]) for name in names)} | {shares or '–'} |")
    return [*lines, ""]


def losses(rows: Rows) -> list[str]:
    lost: dict[str, list[str]] = {}
    for title, cells in rows.items():
        for name, ratio in ratios(title, cells).items():
            if ratio < 1 if is_rate(title) else ratio > 1:
                lost.setdefault(name, []).append(title)
    return [line for name, titles in lost.items() for line in (f"**Losses of {name}:** {'; '.join(titles)}.", "")]


def is_detail(title: str) -> bool:
    return any(word in title for word in DETAILS)


def summary(rows: Rows) -> list[str]:
    return [*table({title: cells for title, cells in rows.items() if not is_detail(title)}), *losses(rows)]


def details(rows: Rows) -> list[str]:
    return table({title: cells for title, cells in rows.items() if is_detail(title)})
