#!/usr/bin/env python3
"""An independent reader of snapshots, written from docs/format.md alone.

usage: read.py SNAPSHOT.car IDENTITY OUT_DIR                  restore all streams
       read.py --check capsule|manifest|list|paths|node FILE  parse one decrypted part
       read.py --check object FILE LENGTH IDENTITY            decrypt one object
       read.py --check car FILE IDENTITY                      check a whole snapshot, with its directories

Needs Python 3.9, age and zstd. This reader is slow and holds everything in memory: it is not a tool, but shows that
the page is complete. Exit codes: 0 success, 3 refused, with the reason in one line.
"""

import base64
import hashlib
import json
import os
import re
import subprocess
import sys
import tempfile
import unicodedata

import blake3

MIB = 1 << 20
SEGMENT_MAX = 983_040
DIRECTORY_MAX = 16_384
MANIFEST_PLAIN_MAX = 64 * MIB
FILES = {"RECOVER.md": 64 << 10, "capsule.age": 4 * MIB, "manifest.age": 80 * MIB, "recover.sh": 64 << 10}


class Refused(Exception):
    pass


def need(condition, why):
    if not condition:
        raise Refused(why)


# CIDs, varints


def cid_text(cid):
    return "b" + base64.b32encode(cid).decode().lower().rstrip("=")


def cid_bytes(text, codec=None):
    need(re.fullmatch("b[a-z2-7]{58}", text), f"not a CID: {text}")
    cid = base64.b32decode(text[1:].upper() + "======")
    need(cid_text(cid) == text, "a CID that is not canonical")
    return check_cid(cid, codec)


def check_cid(cid, codec=None):
    need(len(cid) == 36 and cid[0] == 1 and cid[1] in (0x55, 0x70) and cid[2:4] == b"\x12\x20", "a foreign CID")
    need(codec is None or cid[1] == codec, "another codec")
    return cid


def varint(data, at):
    number = shift = 0
    while True:
        need(at < len(data) and shift < 64, "a varint that does not end")
        byte = data[at]
        number |= (byte & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if byte < 0x80:
            need(byte > 0 or shift == 7, "a varint that is too long")
            need(number < 1 << 64, "a number of more than 64 bits")
            return number, at


# CAR files


def read_car(path):
    """The root, and the blocks by CID; none is checked yet."""
    with open(path, "rb") as file:
        data = file.read()
    if data[:11] == bytes.fromhex("0aa16776657273696f6e02"):
        start, size = (int.from_bytes(data[i:i + 8], "little") for i in (27, 35))
        data = data[start:start + size]
    length, at = varint(data, 0)
    header, at = data[at:at + length], at + length
    # DAG-CBOR of {"roots": [CID], "version": 1} or {"roots": [], "version": 1}.
    start, end = bytes.fromhex("a265726f6f7473"), b"\x67version\x01"
    need(header.startswith(start) and header.endswith(end), "not the header of a CAR")
    roots = header[len(start):-len(end)]
    one = bytes.fromhex("81d82a582500")
    need(roots == b"\x80" or roots.startswith(one), "not one root, or none")
    root = check_cid(roots[len(one):], 0x70) if roots != b"\x80" else None
    blocks = {}
    while at < len(data):
        length, at = varint(data, at)
        section, at = data[at:at + length], at + length
        need(len(section) == length and length >= 36, "a CAR that is cut off")
        blocks[section[:36]] = section[36:]
    nodes = [cid for cid in blocks if cid[1] == 0x70]
    need(root or nodes, "a CAR without a root")
    return root or nodes[-1], blocks


class Blocks:
    def __init__(self, blocks):
        self.blocks = blocks

    def fetch(self, cid, codec=None):
        check_cid(cid, codec)
        need(cid in self.blocks, f"{cid_text(cid)} is missing")
        block = self.blocks[cid]
        need(len(block) <= MIB, "a block of more than 1 MiB")
        need(hashlib.sha256(block).digest() == cid[4:], f"{cid_text(cid)} does not match its CID")
        return block

    def leaf(self, cid, tsize):
        block = self.fetch(cid, 0x55)
        need(len(block) == tsize, "a length other than its link says")
        return block

    def node(self, cid, tsize):
        block = self.fetch(cid, 0x70)
        links, unixfs = decode_node(block)
        need(tsize is None or len(block) + sum(t for _, _, t in links) == tsize, "a wrong tsize")
        return block, links, unixfs


# Section 3: the directory


def decode_node(block):
    fields = decode_message(block, (0x12, 0x0A))
    need(len(fields) > 0 and [tag for tag, _ in fields] == [0x12] * (len(fields) - 1) + [0x0A], "links, then data")
    links = []
    for _, link in fields[:-1]:
        parts = decode_message(link, (0x0A, 0x12, 0x18))
        need([tag for tag, _ in parts] == [0x0A, 0x12, 0x18], "a link of other fields")
        cid, name, tsize = (value for _, value in parts)
        links.append((check_cid(cid), decode_text(name), tsize))
    unixfs = decode_message(fields[-1][1], (0x08, 0x12, 0x18, 0x20, 0x28, 0x30))
    tags = [tag for tag, _ in unixfs]
    need(tags[:1] == [0x08] and tags == sorted(tags), "UnixFS fields out of order")
    need(all(tags.count(tag) == 1 for tag in tags if tag != 0x20), "a UnixFS field twice")
    return links, unixfs


def decode_message(data, known):
    fields, at = [], 0
    while at < len(data):
        tag, at = data[at], at + 1
        need(tag in known, "an unknown field")
        value, at = varint(data, at)
        if tag & 7 == 2:
            need(at + value <= len(data), "a field that is cut off")
            value, at = data[at:at + value], at + value
        fields.append((tag, value))
    return fields


def decode_text(data):
    try:
        return data.decode("utf-8")
    except UnicodeDecodeError:
        raise Refused("text that is not UTF-8") from None


def check_name(name):
    fine = name not in ("", ".", "..") and not set(name) & {"/", "\0"} and len(name.encode()) <= 255
    need(fine, "an impossible name")


def check_node(block):
    """Checks a node by itself; returns what it is, with its entries or parts."""
    links, unixfs = decode_node(block)
    kind = unixfs[0][1]
    names = [name for _, name, _ in links]
    if kind == 1:
        need(unixfs == [(0x08, 1)], "a directory with more than links")
        for name in names:
            check_name(name)
        raw = [name.encode() for name in names]
        need(all(a < b for a, b in zip(raw, raw[1:])), "entries out of order")
        need(len(block) <= DIRECTORY_MAX, "a directory that should be sharded")
        return "directory", links
    if kind == 5:
        need(0 < len(links) <= 256, "a shard of no or too many slots")
        need(all(re.match("[0-9A-F]{2}", name) for name in names), "a slot without its number")
        slots = [int(name[:2], 16) for name in names]
        need(all(a < b for a, b in zip(slots, slots[1:])), "slots out of order")
        for name in names:
            if name[2:]:
                check_name(name[2:])
        bits = sum(1 << slot for slot in slots)
        data = bits.to_bytes((bits.bit_length() + 7) // 8, "big")
        need(unixfs == [(0x08, 5), (0x12, data), (0x28, 0x22), (0x30, 256)], "a shard of another kind")
        return "shard", links
    need(kind == 2, "neither a directory nor a file")
    sizes = [value for tag, value in unixfs if tag == 0x20]
    need(unixfs == [(0x08, 2), (0x18, sum(sizes))] + [(0x20, size) for size in sizes], "a file of another kind")
    need(not any(names) and len(sizes) == len(links) <= 1024, "a file whose parts do not fit")
    return "file", list(zip(links, sizes))


def read_file(blocks, cid, tsize, size_max):
    if cid[1] == 0x55:
        need(tsize <= size_max, "a file that is too large")
        return blocks.leaf(cid, tsize)
    block, _, _ = blocks.node(cid, tsize)
    kind, parts = check_node(block)
    need(kind == "file" and len(parts) >= 2, "not a file")
    sizes = [size for _, size in parts]
    need(all(size == MIB for size in sizes[:-1]) and 0 < sizes[-1] <= MIB, "a file cut elsewhere")
    need(sum(sizes) <= size_max and all(link[2] == size for link, size in parts), "a file of another size")
    return b"".join(blocks.leaf(link[0], size) for link, size in parts)


def read_directory(blocks, cid, tsize, depth=0):
    """All entries of a directory, sharded or not, as {name: (cid, tsize)}."""
    need(cid[1] == 0x70 and depth < 8, "a directory that is too deep, or none")
    block, _, _ = blocks.node(cid, tsize)
    kind, links = check_node(block)
    need(kind == ("shard" if depth else kind) and kind != "file", "not a directory")
    entries = {}
    for link, name, size in links:
        if kind == "shard" and len(name) == 2:
            inner = read_directory(blocks, link, size, depth + 1)
            need(len(inner) > 1 and not entries.keys() & inner.keys(), "a shard too many")
            entries.update(inner)
        else:
            entries[name[2:] if kind == "shard" else name] = (link, size)
    return entries


def read_root(blocks, root):
    """The entries of the root, as {name: (cid, tsize)}."""
    block, _, _ = blocks.node(root, None)
    kind, links = check_node(block)
    need(kind == "directory", "a root that is not a directory")
    entries = {name: (cid, tsize) for cid, name, tsize in links}
    need(entries.keys() - {"capsule.age"} == FILES.keys() - {"capsule.age"} | {"s"}, "other names than a snapshot's")
    need(all(entries[name][0][1] == 0x55 for name in ("RECOVER.md", "recover.sh")), "a text that is not one block")
    return entries


def read_objects(blocks, entry):
    """The lengths of the objects in the directory `s`, by CID."""
    objects = {}
    folders = check_node(blocks.node(*entry)[0])
    need(folders[0] == "directory", "not a directory of folders")
    for cid, folder, tsize in folders[1]:
        inner = read_directory(blocks, cid, tsize)
        need(inner, "an empty folder")
        for name, (cid, tsize) in inner.items():
            need(cid == cid_bytes(name, 0x55) and name[-2:] == folder, "an object in a wrong place")
            need(0 < tsize <= MIB, "an impossible length")
            objects[cid] = tsize
    return objects


# Section 4: encryption


def run(*command, data=None):
    done = subprocess.run(command, input=data, capture_output=True, check=False)
    need(done.returncode == 0, f"{command[0]}: {done.stderr.decode(errors='replace').strip()}")
    return done.stdout


def decrypt(sealed, identity):
    need(sealed.startswith(b"age-encryption.org/v1\n"), "not a binary age file")
    return run("age", "-d", "-i", identity, data=sealed)


def frame_content_size(plain):
    need(plain[:4] == bytes.fromhex("28b52ffd") and len(plain) > 5, "not a zstd frame")
    descriptor, at = plain[4], 5
    single = descriptor >> 5 & 1
    if not single:
        exponent, mantissa = plain[at] >> 3, plain[at] & 7
        base = 1 << (10 + exponent)
        need(base + base // 8 * mantissa <= 128 * MIB, "a window of more than 128 MiB")
        at += 1
    need(descriptor & 3 == 0, "a dictionary")
    flag = descriptor >> 6
    need(flag > 0 or single, "no content size")
    size = (1, 2, 4, 8)[flag]
    need(at + size <= len(plain), "a frame that is cut off")
    return int.from_bytes(plain[at:at + size], "little") + (256 if flag == 1 else 0)


def frame_length(plain):
    """Length of the zstd frame that `plain` begins with: its blocks are walked, not decoded."""
    descriptor = plain[4]
    single, flag = descriptor >> 5 & 1, descriptor >> 6
    at = 5 + (0 if single else 1) + (1 if flag == 0 else (0, 2, 4, 8)[flag])
    while True:
        need(at + 3 <= len(plain), "a frame that is cut off")
        header = int.from_bytes(plain[at:at + 3], "little")
        at += 3 + (1 if header >> 1 & 3 == 1 else header >> 3)
        if header & 1:
            at += 4 if descriptor & 4 else 0
            need(at <= len(plain), "a frame that is cut off")
            return at


def padme(length):
    exponent = length.bit_length() - 1
    low = exponent - exponent.bit_length()
    return (length + (1 << low) - 1) >> low << low


def unframe(plain, size_max, size=None):
    found = frame_content_size(plain)
    need(found <= size_max and size in (None, found), f"{found} bytes, expected {size or size_max}")
    length = frame_length(plain)
    padding = plain[length:]
    if padding:
        zeros = padme(length + 8) - length - 8
        need(padding == bytes.fromhex("502a4d18") + zeros.to_bytes(4, "little") + bytes(zeros), "bytes after the frame")
    content = run("zstd", "-q", "-d", "-c", "--memory=128MB", data=plain[:length])
    need(len(content) == found, "a frame that holds something else than it says")
    return content


# Sections 5 to 7: texts


def lines_of(text):
    need(text.endswith(b"\n"), "text that does not end in a newline")
    return decode_text(text).split("\n")[:-1]


def parse_capsule(text):
    lines = lines_of(text)
    need(lines[0] == "# souverain capsule 1", "a capsule of another version, or none")
    pairs = list(zip(lines[1::2], lines[2::2]))
    need(0 < len(pairs) <= 4096 and len(lines) == 2 * len(pairs) + 1, "a capsule of odd lines")
    epochs = []
    for comment, identity in pairs:
        match = re.fullmatch("# class ([a-z0-9-]{1,32}) epoch ([1-9][0-9]{0,9})", comment)
        need(match and int(match[2]) < 1 << 32, "a malformed epoch")
        need(re.fullmatch("AGE-SECRET-KEY-(PQ-)?1[0-9A-Z]+", identity), "a malformed identity")
        epochs.append((match[1], int(match[2])))
    need(all(a < b for a, b in zip(epochs, epochs[1:])), "epochs out of order")


NUMBER = "(0|[1-9][0-9]*)"
HASH = "([0-9a-f]{64})"
STRING, COUNT, ARRAY, FLAG, OBJECT = str, int, list, bool, dict
SNAPSHOT = {"created": STRING, "mode": STRING, "node": STRING, "program": STRING, "session": STRING, "key": STRING,
            "tags?": ARRAY}
SOURCE = {"engine": STRING, "name": STRING, "version?": STRING, "selection?": OBJECT, "warnings?": ARRAY,
          "grants?": ARRAY}
SOURCE_3 = {"engine": STRING, "name": STRING, "version?": STRING, "selection?": OBJECT, "tenant?": OBJECT, "masked?": FLAG,
            "undo?": FLAG, "warnings?": ARRAY, "omissions?": ARRAY, "grants?": ARRAY, "legend?": OBJECT}
WARNING_KINDS = """denied unreadable changed missing-file open-database missing-rows grants access dangling-key hard-links own-copies
    untested-extension hidden-objects lost-folder ownerless-files other""".split()
OMISSION = {"kind": STRING, "name": STRING, "items": ARRAY, "count": COUNT}
OMISSION_KINDS = """undecided files tables columns columns-of-others secrets secret-members secret-settings secret-texts rows
    ownerless-rows links code""".split()
SELECTION = {"only?": ARRAY, "without?": ARRAY}
STREAM = {"source": COUNT, "kind": STRING, "name": STRING, "head": COUNT, "tail": COUNT, "bytes": COUNT,
          "rows?": COUNT, "columns?": ARRAY, "keys?": OBJECT, "content": STRING}
COLUMN = {"name": STRING, "type": STRING, "required?": FLAG, "default?": STRING, "generated?": STRING,
          "identity?": STRING, "collation?": STRING, "labels?": ARRAY}
KEYS = {"primary?": ARRAY, "unique?": ARRAY, "foreign?": ARRAY}
FOREIGN = {"columns": ARRAY, "table": STRING, "references": ARRAY}


def members(value, expected):
    need(isinstance(value, dict), "not an object")
    names = [name for name in expected if not name.endswith("?") or name[:-1] in value]
    need(list(value) == [name.rstrip("?") for name in names], "other members, or another order")
    for name in names:
        found = value[name.rstrip("?")]
        need(type(found) is expected[name], f"{name} is of another type")
        need(found or found == 0 and type(found) is int or not name.endswith("?"), f"{name} is empty")
        need(type(found) is not int or 0 <= found < 1 << 63, f"{name} is out of range")
    return value


def texts(values):
    need(all(type(value) is str for value in values), "an array of other values than texts")
    return values


def parse_json(text, expected):
    try:
        value = json.loads(text, object_pairs_hook=unique)
    except ValueError:
        raise Refused("malformed JSON") from None
    need(json.dumps(value, ensure_ascii=False, separators=(",", ":")) == text, "JSON written in another way")
    return members(value, expected)


def unique(pairs):
    need(len({name for name, _ in pairs}) == len(pairs), "a member twice")
    return dict(pairs)


def parse_manifest(text):
    lines = lines_of(text)
    need(lines[0] in ("souverain manifest 2", "souverain manifest 3"), "a manifest of another version, or none")
    need(len(lines) > 1 and lines[1].startswith("snapshot "), "no snapshot")
    snapshot = check_snapshot(parse_json(lines[1][9:], SNAPSHOT))
    sources, streams = [], []
    for line in lines[2:]:
        keyword, _, rest = line.partition(" ")
        if keyword == "source":
            need(not streams, "a source after a stream")
            sources.append(parse_source(rest, lines[0][-1]))
            need(re.fullmatch("[a-z0-9]{1,32}", sources[-1]["engine"]), "a malformed name of an engine")
            texts(sources[-1].get("grants", []))
            check_selection(sources[-1].get("selection", {}))
        elif keyword == "stream":
            match = re.fullmatch(NUMBER + r" ([A-Za-z0-9][A-Za-z0-9._-]{0,127}) (\{.*)", rest)
            need(match and int(match[1]) == len(streams), "a malformed stream line")
            streams.append((match[2], check_stream(parse_json(match[3], STREAM), sources), [], []))
        else:
            match = re.fullmatch(f"([a-z2-7]+) {NUMBER} {NUMBER} {NUMBER}", rest)
            need(keyword in ("list", "index") and match and streams, "an unknown or misplaced line")
            _, meta, lists, index = streams[-1]
            need(keyword == "index" or not index, "a list after the path index")
            need(keyword == "list" or meta["kind"] == "tree", "a path index of a stream that is no file tree")
            cid, (length, extents, size) = cid_bytes(match[1], 0x55), map(int, match.groups()[1:])
            (index if keyword == "index" else lists).append((cid, length, extents, size))
    check_streams(streams)
    return snapshot, sources, streams


def parse_source(text, version):
    if version == "2":
        source = parse_json(text, SOURCE)
        texts(source.get("warnings", []))
        return source
    source = parse_json(text, SOURCE_3)
    for warning in source.get("warnings", []):
        is_count = type(warning) is dict and type(warning.get("kind")) is dict
        kind = members(warning, {"kind": OBJECT if is_count else STRING, "text": STRING, "path?": STRING})["kind"]
        need(members(kind, {"more": COUNT}) if is_count else kind in WARNING_KINDS, "an unknown kind of warning")
    for omission in source.get("omissions", []):
        need(members(omission, OMISSION)["kind"] in OMISSION_KINDS, "an unknown kind of omission")
    return source


def check_selection(selection):
    for rules in members(selection, SELECTION).values():
        need(all(a < b for a, b in zip(texts(rules), rules[1:])), "rules out of order")


def check_snapshot(meta):
    need(meta["mode"] in ("portable", "erasable"), "an unknown mode")
    need(re.fullmatch(HASH, meta["key"]), "a malformed key")
    tags = texts(meta.get("tags", []))
    need(all(a < b for a, b in zip(tags, tags[1:])), "tags out of order")
    for tag in tags:
        is_plain = not any(c.isspace() or unicodedata.category(c) == "Cc" or c in "./:~," for c in tag)
        need(0 < len(tag.encode()) <= 64 and is_plain, "a malformed tag")
    return meta


def check_stream(meta, sources):
    need(meta["source"] < len(sources), "no such source")
    need(meta["kind"] in ("tree", "before", "table", "after"), "an unknown kind")
    need(meta["head"] < 1 << 32 and meta["tail"] < 1 << 32, "a head or tail out of range")
    need(meta["head"] + meta["tail"] <= meta["bytes"], "head and tail are longer than the stream")
    need((meta["kind"] == "table") == ("rows" in meta), "rows of what is no table, or a table without")
    need(meta["kind"] == "table" or not meta.keys() & {"columns", "keys"}, "columns or keys of what is no table")
    for column in meta.get("columns", []):
        texts(members(column, COLUMN).get("labels", []))
    keys = members(meta.get("keys", {}), KEYS)
    texts(keys.get("primary", []))
    for unique_key in keys.get("unique", []):
        need(type(unique_key) is list, "a malformed key of a table")
        texts(unique_key)
    for foreign in keys.get("foreign", []):
        members(foreign, FOREIGN)
        texts(foreign["columns"] + foreign["references"])
    need(re.fullmatch(HASH, meta["content"]), "a malformed content hash")
    return meta


def check_streams(streams):
    files, names = {}, set()
    for file, meta, lists, _ in streams:
        need(sum(size for *_, size in lists) == meta["bytes"], "lists that do not add up to their stream")
        need(files.setdefault(meta["source"], file) == file, "two files of one source")
        need(file != "load.sh" and not file.endswith(".part"), "a reserved file name")
        name = (meta["source"], meta["kind"], meta["name"])
        need(name not in names, "a name twice")
        names.add(name)
    need(len(set(files.values())) == len(files), "one file of two sources")
    order = [meta["source"] for _, meta, _, _ in streams]
    need(order == sorted(order), "streams of sources that are mixed")


def parse_list(text):
    """The extents of a list, as (CID, length and hash of the segment, offset, length, covers)."""
    segments, extents, unused = [], [], False
    for line in lines_of(text):
        segment = re.fullmatch(f"segment ([a-z2-7]+) {NUMBER} {HASH}", line)
        if segment:
            cid, length = cid_bytes(segment[1], 0x55), int(segment[2])
            need(0 < length <= SEGMENT_MAX, "an impossible length of a segment")
            need(not unused and cid not in [known[0] for known in segments], "a segment twice, or without an extent")
            segments.append((cid, length, bytes.fromhex(segment[3])))
            unused = True
            continue
        extent = re.fullmatch(f"{NUMBER} {NUMBER} {NUMBER}(?: ([1-9][0-9]*))?", line)
        need(extent, "a malformed line")
        number, offset, length = map(int, extent.groups()[:3])
        need(number < len(segments), "an extent of an unknown segment")
        need(not unused or number == len(segments) - 1, "a segment without an extent")
        need(length > 0 and offset + length <= segments[number][1], "an extent beyond its segment, or an empty one")
        extents.append((*segments[number], offset, length, int(extent[4] or 0)))
        unused = False
    need(extents and not unused, "a list without extents")
    need(len(segments) <= 1024 and len(extents) <= 16_384, "a list of too many segments or extents")
    return extents


# Section 9.1: file trees


def parse_paths(text):
    """The entries of a path index, as (kind, mode, length, hash, path)."""
    need(text.endswith(b"\n"), "a path index that does not end in a newline")
    entries = []
    pattern = rb"([dfhlp]) (0|[1-7][0-7]{0,3}) (0|[1-9][0-9]*) (0|-?[1-9][0-9]*)(\.[0-9]{0,8}[1-9])? " \
              rb"(0|[1-9][0-9]*) (-|[0-9a-f]{64}) ((?:[^\\]|\\n|\\\\)*)"
    for line in text[:-1].split(b"\n"):
        match = re.fullmatch(pattern, line)
        need(match, "a malformed entry of a path index")
        kind, mode, _, _, _, length, digest, path = match.groups()
        need((kind == b"f") == (digest != b"-"), "a hash of what is no file, or a file without")
        path = re.sub(rb"\\(.)", lambda found: b"\n" if found[1] == b"n" else b"\\", path)
        entries.append((kind.decode(), int(mode, 8), int(length), digest.decode(), path))
    return entries


def tar_number(field):
    if field[0] & 0x80:
        return int.from_bytes(field, "big") & (1 << 8 * len(field) - 1) - 1
    return int(field.strip(b" \0") or b"0", 8)


def tar_entries(archive):
    """The entries of an archive, as (kind, mode, length, hash, path), with the headers of each."""
    kinds = {b"5": "d", b"0": "f", b"S": "f", b"1": "h", b"2": "l", b"6": "p"}
    entries, at = [], 0
    while any(archive[at:at + 512]):
        start, path, kind = at, None, None
        while kind not in kinds:
            header = archive[at:at + 512]
            kind, size, at = header[156:157], tar_number(header[124:136]), at + 512
            need(len(header) == 512 and (kind in kinds or kind in b"xKL"), "a malformed tar header")
            if kind == b"L":
                path = archive[at:at + size].rstrip(b"\0")
            at += 0 if kind in kinds else -(-size // 512) * 512
        is_extended = kind == b"S" and header[482]
        while is_extended:
            is_extended, at = archive[at + 504], at + 512
        headers, data = archive[start:at], archive[at:at + size]
        at += -(-size // 512) * 512
        digest = blake3.hash(data).hex() if kinds[kind] == "f" else "-"
        path = path or header[:100].rstrip(b"\0")
        entries.append(((kinds[kind], tar_number(header[100:108]), at - start, digest, path), headers))
    need(len(archive) - at >= 1024 and not any(archive[at:]), "an archive without its end")
    return entries


# Section 8: content hashes


def content_hash(items, key):
    total = sum(int.from_bytes(blake3.keyed_hash(key, item), "little") for item in items)
    return (total % (1 << 256)).to_bytes(32, "little").hex()


def tree_items(entries):
    for (_, _, _, digest, path), headers in entries:
        if path != b"./":
            yield headers + (bytes(32) if digest == "-" else bytes.fromhex(digest))


# A whole snapshot


def read_snapshot(path, identity, directory, whole):
    """The restored files. If `whole`, parts that restoring does not need must be undamaged too."""
    root, car = read_car(path)
    blocks = Blocks(car)
    entries = read_root(blocks, root)
    need("capsule.age" in entries, "erasable: the capsule is elsewhere")
    names = FILES if whole else ("capsule.age", "manifest.age")
    files = {name: read_file(blocks, *entries[name], FILES[name]) for name in names}
    objects = read_objects(blocks, entries["s"]) if whole else None
    capsule = decrypt(files["capsule.age"], identity)
    parse_capsule(capsule)
    ids = os.path.join(directory, "ids")
    with open(ids, "wb") as file:
        file.write(capsule)
    snapshot, _, streams = parse_manifest(unframe(decrypt(files["manifest.age"], ids), MANIFEST_PLAIN_MAX))
    need(snapshot["mode"] == "portable", "an erasable snapshot with a capsule")
    reader = Reader(blocks, objects, ids)
    outputs = {}
    for file, meta, lists, index in streams:
        content = reader.stream(meta, lists, index, bytes.fromhex(snapshot["key"]))
        outputs[file] = outputs.get(file, b"") + content
    need(objects is None or reader.opened.keys() == objects.keys(), "objects that no list names")
    return outputs


class Reader:
    """Reads streams. `objects` has the lengths of the objects in the directory `s`, if it must be correct."""

    def __init__(self, blocks, objects, ids):
        self.blocks, self.objects, self.ids = blocks, objects, ids
        self.opened = {}

    def open(self, cid, length):
        if cid not in self.opened:
            if self.objects is not None:
                need(cid in self.objects, f"{cid_text(cid)} is not in s")
                self.blocks.leaf(cid, self.objects[cid])
            self.opened[cid] = unframe(decrypt(self.blocks.fetch(cid, 0x55), self.ids), length, length)
        need(len(self.opened[cid]) == length, f"{cid_text(cid)} has another length")
        return self.opened[cid]

    def extents(self, lists):
        """The bytes of each extent, with the fourth number of its line."""
        for cid, length, count, size in lists:
            extents = parse_list(self.open(cid, length))
            need(len(extents) == count, "another number of extents")
            need(sum(extent[4] for extent in extents) == size, "another number of bytes")
            for cid, length, digest, offset, size, covers in extents:
                segment = self.open(cid, length)
                need(blake3.hash(segment) == digest, f"{cid_text(cid)} has another hash")
                yield segment[offset:offset + size], covers

    def stream(self, meta, lists, index, key):
        content = b"".join(data for data, _ in self.extents(lists))
        if meta["kind"] == "tree":
            entries = tar_entries(content)
            self.check_index(index, [entry for entry, _ in entries])
            items = tree_items(entries)
        else:
            items = re.findall(rb"[^\n]*\n|[^\n]+", content)
        if meta["kind"] == "table":
            rows = content[meta["head"]:len(content) - meta["tail"]].count(b"\n")
            need(rows == meta["rows"], "another number of rows")
        need(content_hash(items, key) == meta["content"], "another content hash")
        return content

    def check_index(self, index, expected):
        found = []
        for text, covers in self.extents(index):
            entries = parse_paths(text)
            need(sum(length for _, _, length, _, _ in entries) == covers, "an extent that covers something else")
            found += entries
        need(found == expected, "a path index of another archive")


def check(kind, path, *rest):
    with open(path, "rb") as file:
        data = file.read()
    if kind == "object":
        length, ids = rest
        unframe(decrypt(data, ids), int(length), int(length))
    elif kind == "car":
        with tempfile.TemporaryDirectory() as directory:
            read_snapshot(path, rest[0], directory, whole=True)
    else:
        parsers = {"capsule": parse_capsule, "manifest": parse_manifest, "list": parse_list, "paths": parse_paths,
                   "node": check_node}
        parsers[kind](data)


def main(args):
    try:
        if args[:1] == ["--check"]:
            check(*args[1:])
            return 0
        path, identity, out = args
        with tempfile.TemporaryDirectory() as directory:
            outputs = read_snapshot(path, identity, directory, whole=False)
        os.makedirs(out)
        for name, content in outputs.items():
            with open(os.path.join(out, name), "xb") as file:
                file.write(content)
        return 0
    except Refused as why:
        print(f"refused: {why}", file=sys.stderr)
        return 3


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
