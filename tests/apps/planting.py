"""Invented persons, and the record of every value that a test searches for."""

import hashlib
from dataclasses import dataclass

OLD_PASSWORD = "password of the original"
NEW_PASSWORD = "password of the copy"
FIRST_NAMES = [
    "Ysolde",
    "Tancrede",
    "Ottoline",
    "Barnabus",
    "Philomene",
    "Evariste",
    "Zenobie",
    "Leofric",
    "Marisette",
    "Anselme",
    "Perpetue",
    "Isambard",
]
LAST_NAMES = [
    "Quillfeather",
    "Vexmoor",
    "Drozdek",
    "Halvorix",
    "Kerguelac",
    "Pembrisk",
    "Wyndlow",
    "Okonvar",
    "Tressilac",
    "Brumaldi",
    "Fenwarrow",
    "Jaskolny",
]

planted = []


def plant(value, kind, tenant=None, person=None):
    """Records a value with the tenant and the person whose rows contain it.

    The kinds are `personal`, `common` (personal, and in several tenants), `secret`, and `content` (not personal).
    """
    planted.append({"value": value, "kind": kind, "tenant": tenant, "person": person})
    return value


def token(tenant=None, person=None):
    return plant(hashlib.sha256(str(len(planted)).encode()).hexdigest()[:40], "secret", tenant, person)


@dataclass
class Person:
    """Plants each value when it is first used, so that the record has only values that the database has."""

    number: int
    tenant: int | None = None

    def personal(self, value):
        return plant(value, "personal", self.tenant, self.number)

    def secret(self, value):
        return plant(value, "secret", self.tenant, self.number)

    def token(self):
        return token(self.tenant, self.number)

    def first_name(self):
        return self.personal(FIRST_NAMES[self.number - 1])

    def last_name(self):
        return self.personal(LAST_NAMES[self.number - 1])

    def name(self):
        return f"{self.first_name()} {self.last_name()}"

    def username(self):
        return self.personal(f"{LAST_NAMES[self.number - 1][:4].lower()}{7100 + self.number}")

    def email(self):
        return self.personal(f"{FIRST_NAMES[self.number - 1]}.{LAST_NAMES[self.number - 1]}@courrier.test".lower())

    def phone(self):
        return self.personal(f"+33 6 39 98 47 {self.number + 20}")

    def street(self):
        return self.personal(f"{self.number + 30} rue des Tisserandes")

    def ip(self):
        return self.personal(f"100.83.214.{self.number + 100}")
