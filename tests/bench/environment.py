"""Keeps the benchmarks away from the servers of the person who runs them."""

import os


def clear_server_variables() -> None:
    """Removes the PG* and AWS_* variables, so that no child inherits them."""
    for name in [name for name in os.environ if name.startswith(("PG", "AWS_"))]:
        del os.environ[name]
