import operator
import unittest
from pathlib import Path

import sqlalchemy as sa
from alembic import command
from alembic.config import Config
from sqlalchemy.exc import IntegrityError
from sqlalchemy.orm import Session

import samples
from ledger import engine
from ledger.models import Account, Currency, Entry, State, User, booking

LOCAL_TIMES = [instant.replace(tzinfo=None) for instant in samples.INSTANTS]
ORDERED = {
    "big": samples.integers(64),
    "day": samples.DATES,
    "double": samples.FLOATS,
    # In MySQL, `Interval` has whole seconds, and `Float` has four bytes.
    "duration": samples.WHOLE_DURATIONS,
    "float": [0.5, -1024.25, 3.0],
    "instant": samples.INSTANTS,
    "integer": samples.integers(32),
    "local": LOCAL_TIMES,
    "price": samples.PRICES,
    "rate": samples.RATES,
    "second": [local for local in LOCAL_TIMES if not local.microsecond],
    "small": samples.integers(16),
    "time": samples.TIMES,
}
COMPARABLE = {
    **ORDERED,
    "binary": samples.BYTES,
    "boolean": [True, False],
    "pickle": [{"a": (1, None)}],
    "state": list(State),
    "string": [*samples.TEXTS, "🎨" * 20],
    "text": samples.TEXTS,
    "uuid": samples.UUIDS,
}
ROWS = samples.Rows({**COMPARABLE, "json": samples.DOCUMENTS})
ALEMBIC = Config()
ALEMBIC.set_main_option("script_location", str(Path(__file__).with_name("migrations")))


def migrate() -> None:
    command.upgrade(ALEMBIC, "head")


def fill() -> None:
    with Session(engine) as session, session.begin():
        # One seeded row is gone, and another has a new id.
        session.execute(sa.delete(Currency).where(Currency.code != "CHF"))
        entries = [Entry(**row) for row in ROWS.by_id.values()]
        users = [User(settings=settings) for settings in (samples.UNSORTED_DOCUMENT, sa.null(), sa.JSON.NULL)]
        session.add_all([*entries, *users])
        session.add(Account(id=samples.UUIDS[0], currency=Currency(code="EUR"), owner=users[0], entries=entries[:3]))
        session.flush()
        # The default of `joined` has microseconds in PostgreSQL, which its column in MySQL would lose.
        session.execute(sa.update(User).values(account_id=samples.UUIDS[0], deputy_id=users[-1].id, joined=LOCAL_TIMES[0]))


class Checks(unittest.TestCase):
    def setUp(self) -> None:
        self.session = self.enterContext(Session(engine))

    def find(self, *conditions: sa.ColumnElement[bool], model: type[Entry | User] = Entry) -> list[int]:
        return sorted(self.session.scalars(sa.select(model.id).where(*conditions)))

    def assert_refused(self, change: sa.Insert | sa.Update, **values: object) -> None:
        with self.subTest(**values), self.assertRaises(IntegrityError):
            self.session.execute(change.values(**values))
        self.session.rollback()

    def test_values_are_equal(self) -> None:
        for name in ROWS.columns:
            with self.subTest(name):
                stored = self.session.execute(sa.select(Entry.id, getattr(Entry, name))).all()
                self.assertEqual(dict(stored), {key: row[name] for key, row in ROWS.by_id.items()})

    def test_equality_finds_each_value(self) -> None:
        for name, values in COMPARABLE.items():
            for key, value in enumerate(values, 1):
                with self.subTest(name, row=key):
                    self.assertEqual(self.find(getattr(Entry, name) == value), [key])

    def test_ranges_and_order_follow_the_values(self) -> None:
        for name, values in ORDERED.items():
            column = getattr(Entry, name)
            with self.subTest(name):
                self.assertEqual(self.session.scalars(sa.select(column).where(column.is_not(None)).order_by(column)).all(), sorted(values))
                for value in values:
                    self.assertEqual(self.find(column >= value), ROWS.ids(name, operator.ge, value))
                    self.assertEqual(self.find(column.between(min(values), value)), ROWS.ids(name, operator.le, value))

    def test_lookups_ignore_case(self) -> None:
        self.assertEqual(self.find(Entry.string.ilike("MONA l%"), Entry.text.icontains("A LIS")), [1])

    def test_database_computes_with_the_values(self) -> None:
        self.assertEqual(self.find(sa.extract("hour", Entry.local) == 10), [1, 2, 3])
        self.assertEqual(self.session.scalar(sa.select(sa.func.sum(Entry.price))), sum(samples.PRICES))

    def test_lookups_read_json(self) -> None:
        self.assertEqual(self.find(Entry.json["a"].as_integer() == 1, Entry.json["tags", 0].as_string() == "x"), [1])
        self.assertEqual(self.session.scalars(sa.select(User.settings).order_by(User.id)).all(), [samples.UNSORTED_DOCUMENT, None, None])
        self.assertEqual(self.find(User.settings.is_(sa.null()), model=User), [2])

    def test_generated_column_follows_its_source(self) -> None:
        self.session.execute(sa.update(Entry).where(Entry.id == 1).values(small=1))
        self.assertEqual(self.find(Entry.twice == 2), [1, 2])

    def test_relations_lead_to_the_same_rows(self) -> None:
        account = self.session.get_one(Account, samples.UUIDS[0])
        self.assertEqual((account.currency.code, account.owner.account_id, account.owner.deputy_id), ("EUR", account.id, 3))
        self.assertEqual({entry.id for entry in account.entries}, {1, 2, 3})
        self.assertEqual(dict(self.session.execute(sa.select(Currency.id, Currency.code)).all()), {3: "CHF", 4: "EUR"})

    def test_deletions_cascade(self) -> None:
        self.session.execute(sa.delete(Account))
        self.assertEqual(self.session.execute(sa.select(booking)).all(), [])
        self.assertEqual(self.find(User.account_id.is_(None), model=User), [1, 2, 3])

    # The name puts this before all other checks that insert.
    def test_added_rows_get_new_ids(self) -> None:
        for row in [Entry(), User(), Currency(code="SEK")]:
            highest = self.session.scalar(sa.select(sa.func.max(type(row).id)))
            self.session.add(row)
            self.session.flush()
            self.assertGreater(row.id, highest)

    def test_constraints_hold(self) -> None:
        for name, values in ROWS.columns.items():
            if getattr(Entry, name).unique:
                for value in values:
                    self.assert_refused(sa.insert(Entry), **{name: value})
        self.assert_refused(sa.insert(booking), account_id=samples.UUIDS[0], entry_id=1)
        self.assert_refused(sa.update(Account), owner_id=99)
        self.assert_refused(sa.update(User), account_id=samples.UUIDS[1])
        self.assert_refused(sa.update(User), deputy_id=99)

    def test_no_migration_is_pending(self) -> None:
        # This also compares the columns, keys and indexes with the models.
        command.check(ALEMBIC)
