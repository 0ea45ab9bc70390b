"""The scenarios of bench/every.py, and their parts."""
