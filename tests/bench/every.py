#!/usr/bin/env python3
"""Measures plans with `--every`: the cost of rounds, the delay of a live copy, the load on the application, and a year of minutes.

    apt-get install postgresql faketime maven default-jdk-headless
    cargo build --profile dist --locked -p souverain -p souverain-bench --bin souverain --bin fill_log
    python3 tests/bench/every.py target/dist/souverain rounds [--tenants 10000 --tables 5]
    python3 tests/bench/every.py target/dist/souverain delay [--debezium]
    python3 tests/bench/every.py target/dist/souverain pgbench
    python3 tests/bench/every.py target/dist/souverain year

`SCENARIO --help` has the method and the sizes. Memory is the sum of the resident sets of a process and its descendants, sampled four
times a second. `tests/bench/load.py --only follow` compares a live copy with a whole import.
"""

import argparse
import sys
import tempfile
from pathlib import Path

sys.dont_write_bytecode = True
from environment import clear_server_variables
from fresh import delay, pgbench, rounds, year


class Help(argparse.RawDescriptionHelpFormatter, argparse.ArgumentDefaultsHelpFormatter):
    pass


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=Help)
    parser.add_argument("program", type=Path)
    scenarios = parser.add_subparsers(required=True, dest="scenario")
    for name, module in {"rounds": rounds, "delay": delay, "pgbench": pgbench, "year": year}.items():
        scenario = scenarios.add_parser(name, description=module.__doc__, formatter_class=Help)
        scenario.add_argument("--keep", type=Path, help="new folder in which the homes and logs stay")
        scenario.set_defaults(measure=module.measure)
        module.add_options(scenario)
    args = parser.parse_args()
    clear_server_variables()
    if args.keep:
        args.keep.mkdir()
        args.measure(args, args.keep.resolve())
    else:
        with tempfile.TemporaryDirectory(prefix="souverain-every-") as folder:
            args.measure(args, Path(folder))


if __name__ == "__main__":
    main()
