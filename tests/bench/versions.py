#!/usr/bin/env python3
"""Compares two builds of Souverain on a file tree and on a PostgreSQL table, of about 1 GB each.

    cargo build --profile dist --locked -p souverain -p souverain-bench
    python3 tests/bench/versions.py OLD_BINARY [--binary PATH] [--rounds 5]

The builds take turns in each round. Prints a Markdown table with medians. Also compares the export of the unchanged table
with plain `COPY`.
"""

import argparse
import collections
import os
import statistics
import tempfile

from compare import BIN, Run, du, fresh
from environment import clear_server_variables
from nights import MB, Table, postgres


def measure(binary, work, kind, source):
    """Returns the seconds of each command, and the size of the packs."""
    home, out = (fresh(os.path.join(work, name)) for name in ("home", "out"))
    souverain = [binary, "--home", home]
    Run([*souverain, "init"])
    first = Run([*souverain, "export", source])
    cid = first.out.strip()
    found = {"first export": first.seconds, "MB on disk": du(os.path.join(home, "packs")) / MB}
    found["verify"] = Run([*souverain, "verify", cid]).seconds
    if kind == "tree":
        found["restore"] = Run([*souverain, "import", cid, "--into", out]).seconds
    else:
        found["unchanged export"] = Run([*souverain, "export", source]).seconds
    return {f"{kind}: {name}": value for name, value in found.items()}


def main():
    clear_server_variables()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("old", help="the binary to compare with")
    parser.add_argument("--binary", default=os.path.join(BIN, "souverain"))
    parser.add_argument("--rounds", type=int, default=5)
    args = parser.parse_args()
    values, copies = collections.defaultdict(lambda: ([], [])), []
    with tempfile.TemporaryDirectory(prefix="souverain-versions-") as work, postgres(work) as port:
        tree, url = os.path.join(work, "data"), f"postgres://postgres@127.0.0.1:{port}/shop"
        Run([os.path.join(BIN, "dataset"), tree, "1024"])
        table = Table(port, os.path.join(work, "shop.sql"))
        table.sql("shop", "ALTER TABLE orders DROP CONSTRAINT orders_pkey", table.insert(9 * table.rows), "VACUUM FREEZE", "CHECKPOINT")
        for _ in range(args.rounds):
            copies.append(Run(["psql", "-X", "-o", os.devnull, "-c", "COPY orders TO STDOUT", url]).seconds)
            for kind, source in (("tree", tree), ("table", url)):
                for side, binary in enumerate((args.old, args.binary)):
                    for name, value in measure(binary, work, kind, source).items():
                        values[name][side].append(value)
    print("| seconds | old | new | ratio |\n|---|---|---|---|")
    for name, sides in values.items():
        old, new = map(statistics.median, sides)
        print(f"| {name} | {old:.2f} | {new:.2f} | {new / old:.2f} |")
    copy, unchanged = statistics.median(copies), statistics.median(values["table: unchanged export"][1])
    print(f"\n`COPY` takes {copy:.2f} s. The export of the unchanged table has {copy / unchanged:.0%} of its speed.")


if __name__ == "__main__":
    main()
