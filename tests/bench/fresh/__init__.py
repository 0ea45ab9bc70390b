"""The scenarios of tests/bench/every.py, and their parts."""
