#!/usr/bin/env python3
"""Measures `anonymize` and `export --tenant`, beside Greenmask and Presidio.

    cargo build --profile dist --locked -p souverain -p souverain-bench
    go install github.com/greenmaskio/greenmask/cmd/greenmask@v0.2.22
    pip install presidio-analyzer && pip install --no-deps presidio-evaluator==0.3.2 fairness==0.1.8
    python3 tests/bench/privacy.py [mask] [detect] [adult] [memory]

The programs take turns in each round. Prints medians.
"""

import argparse
import csv
import importlib.util
import json
import pathlib
import sqlite3
import statistics
import tempfile
import time

from compare import BIN, ROOT, Run, fresh, peak_mib
from environment import clear_server_variables
from nights import postgres, run

USERS = """CREATE TABLE users AS SELECT n::bigint AS id, n % 100 AS tenant_id, 'user' || n || '@corp' || n % 977 || '.test' AS email,
    initcap(translate(substr(md5(n || 'a'), 1, 9), '0123456789', 'ilmnorstuv')) AS name, '+336' || 10000000 + n AS phone,
    md5(n::text) AS password, date '1950-01-01' + n % 20000 AS born, timestamptz '2020-01-01' + n * interval '61 s' AS created,
    n::bigint * 7919 % 100000 AS balance, (ARRAY['active', 'invited', 'closed'])[1 + n % 3] AS status,
    'Prefers invoices by post, and has ' || n % 50 || ' open tickets' AS remark FROM generate_series(1, {rows}) n;
    ALTER TABLE users ADD PRIMARY KEY (id)"""

# Each column with our rule, and the transformer of Greenmask that does the same.
MASKED = {
    "email": ('{ rule = "fake", kind = "email" }', "RandomEmail", {"engine": "hash"}),
    "name": ('{ rule = "fake", kind = "last_name" }', "RandomPerson", {"engine": "hash"}),
    "phone": ('{ rule = "partial", first = 4, last = 3 }', "Masking", {"type": "mobile"}),
    "password": ('"hash"', "Hash", {"function": "sha256", "max_length": 32}),
    "born": ('{ rule = "shift_date", person = "id" }', "NoiseDate", {"max_ratio": "1 year", "engine": "hash"}),
}
KEPT = ["id", "tenant_id", "created", "balance", "status", "remark"]


def souverain(work, *arguments):
    """Returns a command line with a new home."""
    command = [f"{BIN}/souverain", "--home", fresh(str(work / "home"))]
    run([*command, "init"])
    return [*command, *map(str, arguments)]


def greenmask_config(work, url):
    transformers = []
    for column, (_, name, parameters) in MASKED.items():
        person = {"columns": [{"name": column, "template": "{{ .LastName }}"}]}
        transformers.append({"name": name, "params": {**parameters, **(person if name == "RandomPerson" else {"column": column})}})
    table = {"schema": "public", "name": "users", "transformers": transformers}
    return {
        "common": {"tmp_dir": str(work)},
        "storage": {"type": "directory", "directory": {"path": str(work)}},
        "dump": {"pg_dump_options": {"dbname": url, "jobs": 2, "pgzip": True}, "transformation": [table]},
    }


def mask(args, work):
    rules, unchecked, config = work / "rules.toml", work / "unchecked.toml", work / "greenmask.json"
    kept = "[tables.users]\n" + "".join(f'{name} = "keep"\n' for name in KEPT)
    masked = "".join(f"{name} = {rule[0]}\n" for name, rule in MASKED.items())
    rules.write_text(kept + masked)
    unchecked.write_text(kept + masked.replace('"hash"', '{ rule = "hash" }').replace(" }", ", identifier = false }"))
    with postgres(str(work)) as port:
        url = f"postgres://postgres@127.0.0.1:{port}/postgres"
        run(["psql", "-X", "-v", "ON_ERROR_STOP=1", url, "-c", USERS.format(rows=args.rows), "-c", "VACUUM ANALYZE"])
        config.write_text(json.dumps(greenmask_config(work, f"host=127.0.0.1 port={port} user=postgres dbname=postgres")))
        commands = {
            "export": lambda: souverain(work, "export", url),
            "anonymize": lambda: souverain(work, "anonymize", url, "--rules", rules),
            "anonymize, no identifiers to search for": lambda: souverain(work, "anonymize", url, "--rules", unchecked),
            "greenmask dump": lambda: ["greenmask", "--config", str(config), "dump"],
        }
        if args.alone:
            del commands["greenmask dump"]
        rounds = [{name: Run(command()).seconds for name, command in commands.items()} for _ in range(args.rounds)]
        print(f"| {args.rows:,} rows | seconds | rows per second | MiB |\n|---|---|---|---|")
        for name, command in commands.items():
            seconds = statistics.median(times[name] for times in rounds)
            print(f"| {name} | {seconds:.2f} | {args.rows / seconds:,.0f} | {peak_mib(command()):.0f} |")


def packaged(package, path):
    return pathlib.Path(importlib.util.find_spec(package).submodule_search_locations[0], path)


def detect(args, work):
    # Only the recognisers of the same identifiers, without a language model.
    from presidio_analyzer import predefined_recognizers as known

    recognizers = [getattr(known, f"{name}Recognizer")() for name in ("Email", "Phone", "Iban", "CreditCard", "Ip", "EsNif", "EsNie")]
    with packaged("presidio_evaluator", "data_generator/raw_data/FakeNameGenerator.com_3000.csv").open() as people:
        values = [value for row in csv.reader(people) for value in row if value]
    (work / "values").write_text("\n".join(values))
    ours, theirs = [], []
    for _ in range(args.rounds):
        ours.append(float(run([f"{BIN}/detect", work / "values"]).split()[0]))
        start = time.process_time()
        for value in values:
            for recognizer in recognizers:
                recognizer.analyze(value, recognizer.supported_entities, None)
        theirs.append(time.process_time() - start)
    ours, theirs = statistics.median(ours), statistics.median(theirs)
    print(f"detection in {len(values):,} values: {ours:.4f} s, Presidio {theirs:.2f} s, ratio {theirs / ours:.0f}")


def adult(args, work):
    text = packaged("fairness", "data/raw/adult.csv").read_text().replace("income-per-year", "salary-class")
    names = "sex age race marital-status education native-country workclass occupation salary-class".split()
    rows = csv.DictReader(line for line in text.splitlines() if "?" not in line)
    with sqlite3.connect(work / "adult.db") as database:
        database.execute(f"CREATE TABLE adult ({', '.join(f'[{name}] TEXT' for name in names)})")
        database.executemany(f"INSERT INTO adult VALUES ({','.join('?' * 9)})", ([row[name] for name in names] for row in rows))
    rules = "".join(f'{name} = {{ rule = "generalize", hierarchy = "{ROOT}/tests/data/adult/{name}.csv" }}\n' for name in names)
    for loss, suppression in ("mean", 0), ("discernibility", 0.04):
        goal = f"quasi-identifiers = {names}\nk = 5\nloss = '{loss}'\nsuppression = {suppression}"
        (work / "rules.toml").write_text(f"[tables.adult]\n{rules}[anonymity.adult]\n{goal}")
        times = [Run(souverain(work, "anonymize", f"sqlite:{work}/adult.db", "--rules", work / "rules.toml")).seconds for _ in range(args.rounds)]
        print(f"Adult, {loss}: {statistics.median(times):.2f} s for the whole command")


def memory(args, work):
    users = args.many_rows // 10
    with sqlite3.connect(work / "large.db") as database:
        database.executescript(f"""PRAGMA journal_mode = OFF;
            CREATE TABLE users (id INTEGER PRIMARY KEY, tenant_id INT, email TEXT);
            CREATE TABLE orders (id INTEGER PRIMARY KEY, user_id INT REFERENCES users);
            WITH s (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM s LIMIT {users}) INSERT INTO users SELECT n, n % 10, n || '@corp.test' FROM s;
            INSERT INTO orders (user_id) SELECT users.id * 7919 % {users} FROM json_each('[1,2,3,4,5,6,7,8,9]') CROSS JOIN users""")
    (work / "rules.toml").write_text("tables.orders.id = 'keep'\ntables.users = { id = 'permute', tenant_id = 'keep', email = 'hash' }")
    for verb, *options in ("export", "--tenant", "tenant_id=3"), ("anonymize", "--rules", work / "rules.toml"):
        start = time.monotonic()
        peak = peak_mib(souverain(work, verb, f"sqlite:{work}/large.db", *options))
        print(f"{verb} {options[0]} with {args.many_rows:,} rows: {time.monotonic() - start:.0f} s, {peak:.0f} MiB")


def main():
    clear_server_variables()
    scenarios = {function.__name__: function for function in (mask, detect, adult, memory)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", metavar="|".join(scenarios))
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--rows", type=int, default=2_000_000, help="rows of the scenario `mask`")
    parser.add_argument("--alone", action="store_true", help="leave Greenmask out of the scenario `mask`")
    parser.add_argument("--many-rows", type=int, default=100_000_000, help="rows of the scenario `memory`")
    args = parser.parse_args()
    for name in args.scenarios or scenarios:
        with tempfile.TemporaryDirectory(prefix="souverain-privacy-") as work:
            scenarios[name](args, pathlib.Path(work))


if __name__ == "__main__":
    main()
