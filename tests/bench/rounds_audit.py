#!/usr/bin/env python3
"""Measures the audit of all tenants: time and memory of `log deliveries` as text, as JSON and with a page.

    apt-get install time
    cargo build --profile dist --locked -p souverain
    python3 tests/bench/rounds_audit.py target/dist/souverain [--tenants 1000] [--rounds 365]

The bundle is generated from docs/audit-bundle.md. Each night has a cosignature, and for each tenant a delivery and the receipt of the night before.
One tenant misses the second night, which the audit must find.
"""

import argparse
import base64
import hashlib
import itertools
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

DAY_S = 86_400
MAX_AGE_S = 26 * 3600
START_S = 1_700_000_000
PART_LEN = 1_000_000
PRIME = 2**255 - 19
ORDER = 2**252 + 27742317777372353535851937790883648493
CURVE = -121665 * pow(121666, -1, PRIME) % PRIME
BASE_X = 15112221349535400772501151409588531511454012693041857206046113283949847762202
BASE_Y = 4 * pow(5, -1, PRIME) % PRIME

Point = tuple[int, int, int, int]


def add(p: Point, q: Point) -> Point:
    a = (p[1] - p[0]) * (q[1] - q[0]) % PRIME
    b = (p[1] + p[0]) * (q[1] + q[0]) % PRIME
    c = 2 * p[3] * q[3] * CURVE % PRIME
    d = 2 * p[2] * q[2] % PRIME
    return (b - a) * (d - c) % PRIME, (d + c) * (b + a) % PRIME, (d - c) * (d + c) % PRIME, (b - a) * (b + a) % PRIME


class Key:
    """Ed25519 with a known secret and counted nonces: fast, and only good for generated data."""

    BASE = (BASE_X, BASE_Y, 1, BASE_X * BASE_Y % PRIME)

    def __init__(self, secret: int) -> None:
        self.secret = secret
        self.nonce = 0
        self.point: Point = (0, 1, 1, 0)
        self.public = [self.step() for _ in range(secret)][-1]

    def step(self) -> bytes:
        self.nonce += 1
        self.point = add(self.point, self.BASE)
        x, y = (part * pow(self.point[2], -1, PRIME) % PRIME for part in self.point[:2])
        return (y | (x & 1) << 255).to_bytes(32, "little")

    def sign(self, message: bytes) -> bytes:
        point = self.step()
        challenge = int.from_bytes(hashlib.sha512(point + self.public + message).digest(), "little")
        return point + ((self.nonce + challenge * self.secret) % ORDER).to_bytes(32, "little")

    def key_id(self, name: str, kind: bytes) -> bytes:
        return sha(f"{name}\n".encode(), kind, self.public)[:4]

    def verifier(self, name: str, kind: bytes) -> str:
        return f"{name}+{self.key_id(name, kind).hex()}+{b64(kind + self.public)}"


class Cid(bytes):
    """A CID in binary."""


def sha(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def numbers(*values: int) -> bytes:
    return b"".join(value.to_bytes(8, "big") for value in values)


def cid_of(block: bytes) -> Cid:
    return Cid(b"\x01\x71\x12\x20" + sha(block))


def head(major: int, value: int) -> bytes:
    if value < 24:
        return bytes([major << 5 | value])
    power = next(power for power in range(4) if value < 1 << (8 << power))
    return bytes([major << 5 | 24 + power]) + value.to_bytes(1 << power, "big")


def cbor(value: object) -> bytes:
    if isinstance(value, int):
        return head(7, 20 + value) if isinstance(value, bool) else head(0, value)
    if isinstance(value, bytes):
        return head(6, 42) + cbor(b"\0" + value) if isinstance(value, Cid) else head(2, len(value)) + value
    if isinstance(value, str):
        return head(3, len(value.encode())) + value.encode()
    if isinstance(value, list):
        return head(4, len(value)) + b"".join(map(cbor, value))
    if isinstance(value, dict):
        return head(5, len(value)) + b"".join(sorted(cbor(key) + cbor(item) for key, item in value.items()))
    return head(7, 22)


def section(data: bytes) -> bytes:
    groups = [len(data) >> shift & 127 for shift in range(0, len(data).bit_length(), 7)]
    return bytes([group | 128 for group in groups[:-1]] + groups[-1:]) + data


def map_root(leaves: list[tuple[bytes, bytes]], depth: int = 0) -> bytes:
    if len(leaves) <= 1:
        return leaves[0][1] if leaves else bytes(32)
    halves = ([leaf for leaf in leaves if leaf[0][depth // 8] >> (7 - depth % 8) & 1 == side] for side in (0, 1))
    return sha(b"\1", *(map_root(half, depth + 1) for half in halves))


def nights(labels: list[bytes]) -> Iterator[tuple[bytes, bytes]]:
    """Yields the changes and the root of each round."""
    chains = dict.fromkeys(labels, bytes(32))
    for night in itertools.count():
        now = (START_S + night * DAY_S) * 1000
        before = now - DAY_S * 1000
        seed = sha(numbers(night))
        size = 2 * night + 3
        promise = b"\1" + numbers(1, now, MAX_AGE_S, DAY_S) + b"nightly"
        receipt = b"\3" + numbers(size - 2, before, before, before)
        delivery = b"\2" + numbers(size - 1, now, now, 0) + b"nightly"
        changes = []
        leaves = []
        for label in labels:
            misses = night == 1 and label == labels[0]
            facts = [receipt] if misses else [receipt if night else promise, delivery]
            for fact in facts:
                chains[label] = sha(b"souverain/round-fact/v1\n", chains[label], fact)
            changes.append({"label": label, "size": size, "root": seed, "outcome": "delivered", "facts": facts})
            leaf = b"\1" + numbers(size, MAX_AGE_S, before if misses else now) + seed + chains[label]
            leaves.append((label, sha(b"\0", label, sha(b"souverain/round-salt/v1\n", seed, label), leaf)))
        yield cbor({"v": 1, "seed": seed, "leaves": changes}), map_root(leaves)


class Log:
    def __init__(self) -> None:
        self.key = Key(2)
        self.entries: list[bytes] = []
        self.edge: list[bytes] = []
        self.append(START_S, action="genesis", control={"key": self.key.public, "recovery": sha()})
        self.origin = "souverain/b" + base64.b32encode(cid_of(self.entries[0])).decode().lower().rstrip("=")

    def append(self, time_s: int, **fields: object) -> None:
        seq = len(self.entries)
        fields.update(v=1, tenant=bytes(16), epoch=1, seq=seq, time=time_s * 1000, actor="bench", outcome="ok")
        fields["session"] = bytes.fromhex("019b7c5e9d087cc398c4dc0c0c07398f")
        if seq:
            fields["prev"] = cid_of(self.entries[-1])
        fields["sig"] = self.key.sign(b"souverain/log-entry/v1\n" + cbor(fields))
        self.entries.append(cbor(fields))
        self.edge.append(sha(b"\0", self.entries[-1]))
        while len(self.edge) > len(self.entries).bit_count():
            self.edge[-2:] = [sha(b"\1", *self.edge[-2:])]

    def checkpoint(self) -> str:
        root = self.edge[-1]
        for left in reversed(self.edge[:-1]):
            root = sha(b"\1", left, root)
        return f"{self.origin}\n{len(self.entries)}\n{b64(root)}\n"


def generate(work: Path, tenants: int, rounds: int) -> str:
    """Writes all.car and policy, and returns the key of the log."""
    log = Log()
    witness = Key(3)
    labels = sorted(sha(numbers(tenant)) for tenant in range(tenants))
    cosignatures = []
    parts = []
    for night, (changes, root) in enumerate(itertools.islice(nights(labels), rounds)):
        time_s = START_S + night * DAY_S
        subject = [Cid(b"\x01\x55\x12\x20" + sha(changes)), Cid(b"\x01\x55\x00\x30" + root + numbers(night, MAX_AGE_S))]
        log.append(time_s, action="round", subject=subject)
        signature = witness.sign(f"cosignature/v1\ntime {time_s}\n{log.checkpoint()}".encode())
        line = b64(witness.key_id("w", b"\4") + numbers(time_s) + signature)
        cosignatures.append(cbor({"cosignatures": [f"{night + 2} {line}"]}))
        for start in range(0, len(changes), PART_LEN):
            end = start + PART_LEN
            parts.append(cbor({"changes": {"round": night + 1, "part": changes[start:end], "last": end >= len(changes)}}))
    line = b64(log.key.key_id(log.origin, b"\1") + log.key.sign(log.checkpoint().encode()))
    note = f"{log.checkpoint()}\n\u2014 {log.origin} {line}\n"
    first = cbor({"v": 2, "kind": "rounds", "checkpoint": note, "operator": "Example", "policy": None, "forks": []})
    blocks = [first, *log.entries, *cosignatures, *parts]
    transcript = bytes(32)
    for block in blocks:
        transcript = sha(transcript, cid_of(block))
    blocks.append(cbor({"signature": log.key.sign(b"souverain/round-bundle/v1\n" + transcript)}))
    with (work / "all.car").open("wb") as file:
        file.write(section(cbor({"roots": [cid_of(first)], "version": 1})))
        file.writelines(section(cid_of(block) + block) for block in blocks)
    (work / "policy").write_text("witness w " + witness.verifier("w", b"\4") + "\nquorum w\n")
    return log.key.verifier(log.origin, b"\1")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("--tenants", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=365, help="at least 3")
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        work = Path(directory)
        key = generate(work, args.tenants, args.rounds)
        print(f"{args.tenants} tenants, {args.rounds} rounds: {(work / 'all.car').stat().st_size / 2**20:.1f} MiB")
        timed = ["/usr/bin/time", "-o", "usage", "-f", "%e %M", str(args.program.resolve()), "--home", "nowhere"]
        audit = [*timed, "-q", "log", "deliveries", "all.car", "--vkey", key, "--policy", "policy"]
        for name, options in [("text", []), ("JSON", ["--json"]), ("page", ["--html", "all.html"])]:
            with (work / "out").open("wb") as out:
                subprocess.run(audit + options, cwd=work, stdout=out, check=True)
            if not (work / "out").read_bytes().endswith((b" 0 late, 1 missing\n", b'"late":0,"missing":1}\n')):
                raise SystemExit(f"the audit as {name} did not find exactly the missed night")
            seconds, kib = (work / "usage").read_text().split()
            print(f"{name}: {seconds} s, {int(kib) / 1024:.0f} MiB", flush=True)


if __name__ == "__main__":
    main()
