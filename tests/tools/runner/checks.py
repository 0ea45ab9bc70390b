"""The checks of `tests/run more`, each with its group."""

import subprocess
from pathlib import Path

from results import Job

PROGRAM = "target/debug/souverain"
WORKSPACE = ["--workspace", "--features", "souverain/dev", "--locked"]
DOC_TESTS = Job("examples in the documentation", ["cargo", "test", *WORKSPACE, "--doc", "--no-fail-fast", "--"])
DENY = ["tests/tools/run", "cargo-deny", "--locked", "check", "--config", "tests/tools/deny.toml"]

Checks = list[tuple[str, Job]]


def of_files() -> Checks:
    return [
        ("format", Job("formatting", ["cargo", "fmt", "--all", "--check"])),
        ("lints", Job("workflow", ["tests/tools/run", "actionlint"])),
        ("lints", Job("structure", ["python3", "-B", "tests/tools/structure.py"])),
        *(("lints", Job(linter, ["tests/tools/lint", linter])) for linter in ("ruff", "mypy", "eslint", "tsc", "shellcheck")),
        ("lints", Job("runner", ["python3", "-B", "tests/tools/runner/tests/test_runner.py"])),
        ("dependencies", Job("dependencies", [*DENY, "licenses", "bans", "sources"])),
        ("dependencies", Job("features", ["tests/tools/features"])),
    ]


def of_program() -> Checks:
    return [
        ("packages", Job("packages", ["tests/packages", PROGRAM])),
        ("packages", Job("test for other systems", ["tests/smoke", PROGRAM])),
        ("site", Job("site", ["docs/site/build", PROGRAM])),
    ]


def of_rust() -> Checks:
    return [("lints", Job("clippy", ["cargo", "clippy", "--quiet", *WORKSPACE, "--all-targets", "--", "-Dwarnings"]))]


def of_documentation() -> Checks:
    # With `--examples` and the variables that `cargo clippy` sets, Cargo does not check any crate again.
    sysroot = subprocess.check_output(["rustc", "--print", "sysroot"], text=True).strip()
    driver = Path(sysroot, "bin/clippy-driver")
    as_clippy = {"RUSTC_WORKSPACE_WRAPPER": str(driver), "CLIPPY_ARGS": "-Dwarnings__CLIPPY_HACKERY__"} if driver.exists() else {}
    document = ["cargo", "doc", "--quiet", *WORKSPACE, "--no-deps", "--lib", "--bins", "--examples"]
    return [("docs", Job("documentation", document, variables={"RUSTDOCFLAGS": "-Dwarnings", **as_clippy}))]
