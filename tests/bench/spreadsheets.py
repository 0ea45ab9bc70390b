#!/usr/bin/env python3
"""Measures the export of CSV files in two dialects, and the memory that a workbook of a million rows needs.

    cargo build --profile dist --locked -p souverain
    python3 tests/bench/spreadsheets.py target/dist/souverain [--other PROGRAM] [--rounds 5]

`--other` is another release, which exports the plain file in the same rounds.
"""

import argparse
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROWS = 1_000_000
NAMES = ["Lefèvre", "Durand", "Müller", "Moreau", "François", "Roux", "Hélène Besson", "Garnier"]
CITIES = ["Orléans", "Lyon", "Besançon", "Paris", "Köln", "Saint-Étienne", "Lille", "Nantes"]


def write_table(path: Path, separator: str, encoding: str) -> None:
    """Writes the same rows, of about 100 bytes each, for any dialect."""
    chance = random.Random(1)
    with path.open("w", encoding=encoding, newline="") as file:
        file.write(separator.join(["id", "nom", "ville", "email", "naissance", "montant", "note"]) + "\r\n")
        for number in range(ROWS):
            born = f"19{chance.randrange(40, 99)}-0{chance.randrange(1, 9)}-{chance.randrange(10, 28)}"
            note = f'"{chance.getrandbits(64):x}, livré; payé"'
            values = [str(number), chance.choice(NAMES), chance.choice(CITIES), f"client{number}@example.test", born]
            file.write(separator.join([*values, f"{chance.randrange(100_000) / 100:.2f}", note]) + "\r\n")


def run(program: str, home: Path, *arguments: str) -> tuple[float, float]:
    """Returns the seconds and the peak memory in MiB."""
    started = time.monotonic()
    child = subprocess.Popen([program, "--quiet", "--home", home, *arguments], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(child.pid, 0)
    child.returncode = os.waitstatus_to_exitcode(status)
    if child.returncode != 0:
        sys.exit(f"{arguments[0]} failed")
    return time.monotonic() - started, usage.ru_maxrss / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program")
    parser.add_argument("--other")
    parser.add_argument("--rounds", type=int, default=5)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        plain, excel = Path(scratch, "plain.csv"), Path(scratch, "excel.csv")
        write_table(plain, ",", "utf-8")
        write_table(excel, ";", "cp1252")
        cases = {"UTF-8, commas": (options.program, plain), "Windows-1252, semicolons": (options.program, excel)}
        if options.other:
            cases["UTF-8, commas, other release"] = (options.other, plain)
        results: dict[str, list[tuple[float, float]]] = {name: [] for name in cases}
        for _ in range(options.rounds):
            for name, (program, file) in cases.items():
                with tempfile.TemporaryDirectory(dir=scratch) as folder:
                    run(program, Path(folder, "home"), "init")
                    results[name].append(run(program, Path(folder, "home"), "export", f"csv:{file}"))
        base = statistics.median(seconds for seconds, _ in results["UTF-8, commas"])
        print(f"{plain.stat().st_size / 1e6:.0f} MB, {ROWS} rows")
        for name, runs in results.items():
            seconds, memory = statistics.median(seconds for seconds, _ in runs), max(memory for _, memory in runs)
            print(f"export, {name}: {seconds:.2f} s, speed {base / seconds:.2f}, {memory:.0f} MiB")
        home = Path(scratch, "home")
        run(options.program, home, "init")
        run(options.program, home, "export", f"csv:{plain}")
        seconds, memory = run(options.program, home, "import", "latest", "--into", f"{scratch}/out", "--format", "xlsx")
        print(f"import as xlsx: {seconds:.2f} s, {memory:.0f} MiB")


if __name__ == "__main__":
    main()
