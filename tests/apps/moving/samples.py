"""Values that both frameworks keep in all engines. No two texts of a list are equal for MySQL, which ignores case and accents."""

from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, date, datetime, time, timedelta, timezone
from decimal import Decimal
from typing import Any
from uuid import UUID

TEXTS = ["Mona Lisa", "", "Zoë 日本 🎨", "007", "3.10", "NULL", "\\N", 'it\'s "so"\t\\ 100%\r\n', " blanks ", "2024-02-29T10:00:00Z"]
BYTES = [b"", b"text", bytes(range(256)), b"\\x00", b"0123456789abcdef"]
DATES = [date(2024, 2, 29), date(1969, 12, 31), date(1000, 1, 1), date.max]
TIMES = [time(12), time.min, time.max, time(8, 30, 0, 500_000), time(8, 30, 0, 1)]
INSTANTS = [
    datetime(2024, 6, 1, 10, tzinfo=UTC),
    datetime(2024, 6, 1, 10, 0, 0, 500_000, UTC),
    datetime(2024, 6, 1, 10, 0, 0, 1, UTC),
    datetime(2024, 6, 1, tzinfo=UTC),
    datetime(2024, 10, 27, 2, 30, tzinfo=timezone(timedelta(hours=2))),
    datetime(1969, 12, 31, 23, 59, 59, 999_999, UTC),
    datetime(1503, 1, 1, tzinfo=UTC),
    datetime(9999, 12, 30, 23, 59, 59, 999_999, UTC),
]
WHOLE_DURATIONS = [timedelta(0), timedelta(minutes=90), timedelta(days=400, seconds=1), timedelta(hours=-25), timedelta(days=36_500)]
DURATIONS = [*WHOLE_DURATIONS, timedelta(microseconds=1), timedelta(microseconds=-1), timedelta(days=3, milliseconds=500)]
PRICES = [Decimal(text) for text in ["19.99", "10.00", "0.00", "-0.01", "19.90", "9999999999.99"]]
RATES = [Decimal(text) for text in ["0.0000000001", "12345.6789012345", "-1"]]
FLOATS = [0.1, 0.1 + 0.2, 3.0, 0.0, -1e-300, 1.7976931348623157e308]
# The digits of the last two also spell numbers.
UUIDS = [UUID("a1b2c3d4-0000-4000-8000-00000000abcd"), UUID(int=0), UUID("12345678123442348234123456789e12")]
# The keys are in the order of PostgreSQL and MySQL, since Django compares the text of documents in SQLite.
DOCUMENTS = [{"a": 1, "tags": ["x", None, True]}, {"a": 2, "clé": 'Zoë 🎨 "\\\n'}, [], {}, "text", 5, 1.5, [2**63 - 1, {"b": 0.1}]]
UNSORTED_DOCUMENT = {"zebra": {"long key": 1, "b": 2}, "a": [1.0, 1e-7]}


def integers(bits: int) -> list[int]:
    return [0, 1, 2 ** (bits - 1) - 1, -(2 ** (bits - 1))]


class Rows:
    """Rows with the ids 1, 2, …, which have each value of each column, and then NULL."""

    def __init__(self, columns: Mapping[str, Sequence[Any]]) -> None:
        self.columns = columns
        ids = range(1, max(map(len, columns.values())) + 2)
        self.by_id = {key: {name: values[key - 1] if key <= len(values) else None for name, values in columns.items()} for key in ids}

    def ids(self, column: str, compare: Callable[[Any, Any], bool], operand: object) -> list[int]:
        return [key for key, value in enumerate(self.columns[column], 1) if compare(value, operand)]
