#!/usr/bin/env python3
"""Measures restores straight from a bucket, at a round trip of 50 ms, against restic.

    micromamba create -y -p target/tools/bench -c conda-forge seaweedfs=4.18 restic
    PATH=$PWD/target/tools/bench/bin:$PATH python3 tests/bench/in_place.py PROGRAM

The data comes from `dataset`, which must be beside the program unless `--data` names a folder. Each restore begins without a
home and a cache. Prints a Markdown table with the medians.
"""

import argparse
import os
import shutil
import statistics
import tempfile
from pathlib import Path

from compare import Run, peak_mib
from copies import KEY, SECRET, Relay, add_bucket, new_home, seaweedfs
from environment import clear_server_variables
from nights import run

NOTE = "small/note.txt"


def restic(port: int) -> list[str]:
    return ["restic", "-q", "--no-cache", "-r", f"s3:http://127.0.0.1:{port}/bench/restic", "-o", "s3.region=us-east-1"]


def fill(args: argparse.Namespace, work: Path, port: int) -> None:
    """Puts one snapshot of restic into the bucket, and several of the program."""
    data = work / "data"
    if args.data:
        shutil.copytree(args.data, data)
    else:
        run([Path(args.binary).with_name("dataset"), data, str(args.size_mib)])
    (data / NOTE).parent.mkdir(exist_ok=True)
    home = new_home(args, work, "home", [str(data)])
    add_bucket(home, "souverain", port)
    for night in range(args.snapshots):
        (data / NOTE).write_text(f"{night:06}\n")
        home.back_up()
        home.run("copy", home.cid, "--to", "souverain")
    run([*restic(port), "init"])
    run([*restic(port), "backup", "."], cwd=data)


def compare(label: str, commands: dict[str, list[str]], path: str, work: Path, relay: Relay, rounds: int) -> None:
    """Runs the commands in turns, checks that they restore `path`, and prints their rows."""
    samples: dict[str, list[tuple[float, int, int]]] = {name: [] for name in commands}
    for _ in range(rounds):
        for name, command in commands.items():
            relay.requests = relay.bytes = 0
            samples[name].append((Run(command).seconds, relay.requests, relay.bytes))
            run(["diff", "-rq", work / "data" / path, work / "out" / path])
            shutil.rmtree(work / "out")
    medians = {name: [statistics.median(column) for column in zip(*rows)] for name, rows in samples.items()}
    for name, (seconds, requests, size) in medians.items():
        memory, ratio = peak_mib(commands[name]), medians["restic"][0] / seconds
        shutil.rmtree(work / "out")
        print(f"| {label} | {name} | {seconds:.2f} | {ratio:.2f} | {requests:.0f} | {size / 1e6:.1f} | {memory:.0f} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary", metavar="PROGRAM", type=os.path.abspath)
    parser.add_argument("--data", type=Path, help="folder to use instead of generated data")
    parser.add_argument("--size-mib", type=int, default=512)
    parser.add_argument("--snapshots", type=int, default=10)
    parser.add_argument("--rounds", type=int, default=3)
    args = parser.parse_args()
    clear_server_variables()
    os.environ.update(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, RESTIC_PASSWORD="benchmark")
    with tempfile.TemporaryDirectory() as folder, seaweedfs(folder) as port:
        work, relay = Path(folder), Relay(port)
        os.environ["XDG_CACHE_HOME"] = f"{work}/cache"
        fill(args, work, port)
        ours = [
            "latest", "--from", "s3://bench/souverain", "--endpoint", f"http://127.0.0.1:{relay.port}",
            "--home", f"{work}/none", "-i", f"{work}/home/identity.txt", "--into", f"{work}/out"]
        whole = {
            "import": [args.binary, "import", *ours],
            "recover": [args.binary, "recover", *ours],
            "restic": [*restic(relay.port), "restore", "latest", "--no-lock", "--target", f"{work}/out"]}
        one = {name: [*command, "--include" if name == "restic" else "--path", NOTE] for name, command in whole.items()}
        print("| restore | command | seconds | speed against restic | requests | MB | peak MiB |\n|---|---|---|---|---|---|---|")
        compare("one file", one, NOTE, work, relay, args.rounds)
        compare("everything", whole, ".", work, relay, args.rounds)


if __name__ == "__main__":
    main()
