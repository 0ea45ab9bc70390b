"""Keeps the paths and addresses that Schemathesis generates inside of the test."""

import os
import re

import schemathesis

FOLDER, PORT = os.environ["FOLDER"], os.environ["TRAP_PORT"]
URL = f"http://127.0.0.1:{PORT}"
# Members that name a place, each with a place that the test made.
PLACES = {
    "addresses": URL,
    "against": FOLDER,
    "backend": f"kubo={URL}",
    "bucket": "s3://made-up",
    "capsule": FOLDER,
    "car": FOLDER,
    "credentials": FOLDER,
    "credentials_file": FOLDER,
    "endpoint": URL,
    "erasures": FOLDER,
    "exclude_from": FOLDER,
    "files": FOLDER,
    "files_from": FOLDER,
    "from": FOLDER,
    "gateway": URL,
    "kubo_auth": FOLDER,
    "listen": "/ip4/127.0.0.1/tcp/0",
    "map": FOLDER,
    "output": FOLDER,
    "peer": f"/ip4/127.0.0.1/tcp/{PORT}",
    "report": FOLDER,
    "roots": FOLDER,
    "scratch": FOLDER,
    "source": FOLDER,
    "sources": FOLDER,
    "swarm_key": FOLDER,
    "tenants": FOLDER,
    "to": FOLDER,
    "urls": URL,
}


def confine(value, member=None):
    if isinstance(value, dict):
        return {name: confine(inner, name) for name, inner in value.items()}
    if isinstance(value, list):
        return [confine(inner, member) for inner in value]
    # Only a directory is sure to lead to no host, whatever the other members of a holder say.
    if member == "address" and isinstance(value, str):
        return f"{FOLDER}/holder"
    # A text without these characters is no URL, multiaddr or absolute path.
    is_place = isinstance(value, str) and member in PLACES and re.search("[/:]", value)
    return PLACES[member] if is_place else value


@schemathesis.hook
def before_call(context, case, kwargs):
    if isinstance(case.body, (dict, list)):
        case.body = confine(case.body)
