import operator
import unittest
from collections.abc import Callable

from django.apps import apps
from django.contrib.admin.models import ADDITION, LogEntry
from django.contrib.auth import authenticate
from django.contrib.auth.models import Group, Permission, User
from django.contrib.contenttypes.models import ContentType
from django.contrib.flatpages.models import FlatPage
from django.contrib.sessions.backends.db import SessionStore
from django.contrib.sessions.models import Session
from django.contrib.sites.models import Site
from django.core.management import call_command
from django.db import IntegrityError, connection, models, transaction
from django.db.migrations.recorder import MigrationRecorder

import samples
from museum.models import Exhibit, Keeper, Remark, Room, Ticket, Vault, Visit

ORDERED = {
    "big": samples.integers(64),
    "day": samples.DATES,
    "instant": samples.INSTANTS,
    "price": samples.PRICES,
    "rate": samples.RATES,
    "duration": samples.DURATIONS,
    "float": samples.FLOATS,
    "integer": samples.integers(32),
    "positive_big": samples.integers(64)[:3],
    "positive": samples.integers(32)[:3],
    "positive_small": samples.integers(16)[:3],
    "small": samples.integers(16),
    "time": samples.TIMES,
}
UNORDERED = {
    "binary": samples.BYTES,
    "boolean": [True, False],
    "char": [*samples.TEXTS, "🎨" * 20],
    "email": ["Ann@Example.test"],
    "file": ["deeds/1 é.pdf"],
    "path": ["plans/ground.svg"],
    "address": ["192.0.2.1", "2001:db8::1", "::ffff:192.0.2.1"],
    "image": ["photos/1.png"],
    "json": samples.DOCUMENTS,
    "slug": ["mona-lisa"],
    "text": [*samples.TEXTS, "long " * 20_000],
    "url": ["https://example.test/?a=%20&b"],
    "uuid": samples.UUIDS,
}
ROWS = samples.Rows({**ORDERED, **UNORDERED})
DELETED_ID = len(ROWS.by_id) + 1


def migrate() -> None:
    call_command("migrate", verbosity=0)


def fill() -> None:
    # As in a project that has grown, the seeded rows have other ids than those of a new database.
    ContentType.objects.filter(app_label__in=["admin", "museum"]).delete()
    ContentType.objects.clear_cache()
    migrate()
    Site.objects.update(domain="museum.test")
    FlatPage.objects.create(url="/about/").sites.add(1)

    exhibits = [Exhibit.objects.create(**row) for row in ROWS.by_id.values()]
    Exhibit.objects.create().delete()
    Remark.objects.create(subject=exhibits[0])
    ann = User.objects.create_user("Ann", password="open sesame")
    ann.groups.create(name="curators").permissions.add(Permission.objects.get(codename="change_exhibit"))
    LogEntry.objects.log_actions(ann.pk, exhibits[:1], ADDITION)
    session = SessionStore()
    session["user"] = ann.pk
    session.create()

    rooms = [Vault.objects.create(layout=layout) for layout in (samples.UNSORTED_DOCUMENT, None, models.Value(None, models.JSONField()))]
    rooms[0].exhibits.set(exhibits[:3])
    first, second = (Keeper.objects.create(user=user, room=rooms[0]) for user in (ann, User.objects.create_user("bob")))
    Keeper.objects.update(mentor=second)
    Room.objects.update(head=first)
    for key in samples.UUIDS:
        Visit.objects.create(ticket=Ticket.objects.create(id=key), room=rooms[0])


def find(model: type[models.Model] = Exhibit, /, **lookups: object) -> list[object]:
    return sorted(model.objects.filter(**lookups).values_list("pk", flat=True))


class Checks(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(transaction.atomic())
        self.addCleanup(transaction.set_rollback, True)

    def assert_refused(self, change: Callable[..., object], **values: object) -> None:
        with self.subTest(**values), self.assertRaises(IntegrityError), transaction.atomic():
            change(**values)
            connection.check_constraints()

    def test_models_have_every_stock_field(self) -> None:
        stock = {name for name, kind in vars(models).items() if isinstance(kind, type) and issubclass(kind, models.Field)}
        used = {type(field).__name__ for model in apps.get_app_config("museum").get_models() for field in model._meta.get_fields()}
        removed = {"CommaSeparatedIntegerField", "IPAddressField", "NullBooleanField"}
        self.assertEqual(stock - used - removed, {"Field", "ForeignObject", "OrderWrt"})

    def test_values_are_equal(self) -> None:
        for name in ROWS.columns:
            # Django stores a missing file as empty text.
            missing = "" if name in ("file", "image") else None
            expected = {key: missing if row[name] is None else row[name] for key, row in ROWS.by_id.items()}
            with self.subTest(name):
                self.assertEqual(dict(Exhibit.objects.values_list("pk", name)), expected)

    def test_equality_finds_each_value(self) -> None:
        for name, values in ROWS.columns.items():
            for key, value in enumerate(values, 1):
                with self.subTest(name, row=key):
                    self.assertEqual(find(**{name: value}), [key])

    def test_ranges_and_order_follow_the_values(self) -> None:
        for name, values in ORDERED.items():
            with self.subTest(name):
                stored = Exhibit.objects.exclude(**{name: None}).order_by(name).values_list(name, flat=True)
                self.assertEqual(list(stored), sorted(values))
                for value in values:
                    self.assertEqual(find(**{f"{name}__gte": value}), ROWS.ids(name, operator.ge, value))
                    self.assertEqual(find(**{f"{name}__range": (min(values), value)}), ROWS.ids(name, operator.le, value))

    def test_lookups_ignore_case(self) -> None:
        self.assertEqual(find(char__iexact="MONA lisa", text__icontains="A LIS", email__istartswith="ann@e", uuid__icontains="ABCD"), [1])
        self.assertEqual(find(User, username__iexact="aNN"), [1])

    def test_database_computes_with_the_values(self) -> None:
        self.assertEqual(find(instant__date="2024-06-01", instant__hour=10), [1, 2, 3])
        self.assertEqual(find(day__month=2, time__hour=12), [1])
        sums = Exhibit.objects.aggregate(models.Sum("price"), models.Sum("duration"))
        self.assertEqual(list(sums.values()), [sum(samples.PRICES), sum(samples.DURATIONS[1:], samples.DURATIONS[0])])
        end = Exhibit.objects.filter(pk=2).values_list(models.F("instant") + models.F("duration"), flat=True)
        self.assertEqual(end.get(), samples.INSTANTS[1] + samples.DURATIONS[1])

    def test_lookups_read_json(self) -> None:
        self.assertEqual(find(json__a=1, json__tags__0="x"), [1])
        self.assertEqual(Vault.objects.get(layout__zebra__b=2).layout, samples.UNSORTED_DOCUMENT)
        self.assertEqual(find(Vault, layout__isnull=True), [2])
        self.assertEqual(find(Vault, layout=None), [3])
        self.assertEqual(find(json__has_key="clé"), [2])

    def test_generated_field_follows_its_source(self) -> None:
        self.assertEqual(find(letters=len("Mona Lisa")), [1])
        Exhibit.objects.filter(pk=1).update(char="x")
        self.assertEqual(find(letters=1), [1])

    def test_relations_lead_to_the_same_rows(self) -> None:
        connection.check_constraints()
        self.assertEqual(find(room__head__mentor__user__username="bob"), [1, 2, 3])
        self.assertEqual(find(Ticket, rooms__keeper__user__username="Ann"), sorted(samples.UUIDS))
        self.assertEqual(Visit.objects.get(pk=(samples.UUIDS[0], 1)).room.vault.seats, 12)
        self.assertEqual(Remark.objects.get().subject.char, "Mona Lisa")
        self.assertEqual(LogEntry.objects.get().get_edited_object().char, "Mona Lisa")
        self.assertEqual(FlatPage.objects.get().sites.get().domain, "museum.test")

    def test_user_keeps_password_permissions_and_session(self) -> None:
        ann = authenticate(username="Ann", password="open sesame")
        self.assertEqual(ann.get_all_permissions(), {"museum.change_exhibit"})
        self.assertEqual(SessionStore(Session.objects.get().pk)["user"], ann.pk)

    # The name puts this before all other checks that insert.
    def test_added_rows_get_new_ids(self) -> None:
        exhibit = Exhibit.objects.create()
        room = Room.objects.create()
        user = User.objects.create_user("cleo")
        kind = ContentType.objects.create(app_label="museum", model="shop")
        others = [
            Keeper.objects.create(user=user, room=room),
            Room.exhibits.through.objects.create(room=room, exhibit=exhibit),
            Remark.objects.create(subject=room),
            Group.objects.create(name="guides"),
            Permission.objects.create(content_type=kind, codename="sell"),
            Site.objects.create(domain="shop.test"),
            MigrationRecorder.Migration.objects.create(app="museum", name="next"),
        ]
        for row in [exhibit, room, user, kind, *others]:
            self.assertEqual(find(type(row), pk__gte=row.pk), [row.pk], type(row))
        self.assertGreater(exhibit.pk, DELETED_ID, "the id of a deleted row is used again")

    def test_constraints_hold(self) -> None:
        for name, values in ROWS.columns.items():
            if Exhibit._meta.get_field(name).unique:
                for value in values:
                    self.assert_refused(Exhibit.objects.create, **{name: value})
        self.assert_refused(User.objects.create, username="Ann")
        self.assert_refused(Remark.objects.create, subject=Exhibit.objects.get(pk=1))
        self.assert_refused(Visit.objects.create, ticket_id=samples.UUIDS[0], room_id=1)
        self.assert_refused(Room.objects.create, head_id=99)
        self.assert_refused(Keeper.objects.update, room_id=99)

    def test_no_migration_is_pending(self) -> None:
        call_command("migrate", check_unapplied=True, verbosity=0)
        call_command("makemigrations", check_changes=True, verbosity=0)
        self.assertEqual(ContentType.objects.count(), len(apps.get_models()))
        self.assertEqual(Permission.objects.count(), 4 * len(apps.get_models()))
