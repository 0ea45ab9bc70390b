"""Lists and compares public APIs for tools/api."""
