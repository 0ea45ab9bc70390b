"""Writes password hashes into a database with the real libraries, or verifies those of its copy."""

import hashlib
import sqlite3
import sys

import argon2
import bcrypt
from django.contrib.auth import hashers
from passlib import hash as passlib
from werkzeug import security

OLD, NEW = "old password", "pässword of the copy"


def django(hasher, **costs):
    hasher = type("Cheap", (hasher,), costs)()
    return hasher.encode(OLD, hasher.salt()), lambda new: hasher.verify(NEW, new) and not hasher.must_update(new)


def blowfish(version):
    old = f"${version}" + bcrypt.hashpw(OLD.encode(), bcrypt.gensalt(4)).decode()[3:]
    return old, lambda new: bcrypt.checkpw(NEW.encode(), new.encode())


def phc(kind):
    hasher = argon2.PasswordHasher(time_cost=1, memory_cost=64, parallelism=2, type=kind)
    return hasher.hash(OLD), lambda new: hasher.verify(new, NEW) and not hasher.check_needs_rehash(new)


def werkzeug(method, salt_length=16):
    return security.generate_password_hash(OLD, method, salt_length), lambda new: security.check_password_hash(new, NEW)


def modular(scheme):
    return scheme.using(rounds=1000).hash(OLD), lambda new: scheme.verify(NEW, new)


def plain(name):
    return hashlib.new(name, OLD.encode()).hexdigest(), lambda new: new == hashlib.new(name, NEW.encode()).hexdigest()


CASES = [
    django(hashers.PBKDF2PasswordHasher, iterations=1000),
    django(hashers.PBKDF2PasswordHasher, iterations=2000),
    django(hashers.PBKDF2SHA1PasswordHasher, iterations=1000),
    django(hashers.Argon2PasswordHasher, memory_cost=64),
    django(hashers.BCryptSHA256PasswordHasher, rounds=4),
    django(hashers.BCryptPasswordHasher, rounds=5),
    django(hashers.ScryptPasswordHasher, work_factor=16),
    django(hashers.MD5PasswordHasher),
    *map(blowfish, ["2a", "2b", "2y"]),
    *map(phc, argon2.Type),
    *map(werkzeug, ["scrypt:1024:8:1", "pbkdf2:sha512:1000"]),
    werkzeug("pbkdf2:sha256:1000", 8),
    *map(modular, [passlib.pbkdf2_sha1, passlib.pbkdf2_sha256, passlib.pbkdf2_sha512]),
    *map(plain, ["md5", "sha1", "sha256", "sha512"]),
]

if sys.argv[1] == "fill":
    with sqlite3.connect("a.db") as database:
        database.execute("CREATE TABLE users (password text)")
        database.executemany("INSERT INTO users VALUES (?)", [(old,) for old, _ in CASES])
else:
    olds, news = ([row[0] for row in sqlite3.connect(name).execute("SELECT password FROM users")] for name in ["a.db", "b.db"])
    for old, new, (_, verifies) in zip(olds, news, CASES, strict=True):
        assert verifies(new) and len(new) == len(old), (old, new)
        assert not any(len(part) >= 8 and part in new for part in old.split("$")[-2:]), (old, new)
    print(len(news))
