"""Keeps the paths and addresses that Schemathesis generates inside of the test."""

import os
import re

import schemathesis

FOLDER, PORT = os.environ["FOLDER"], os.environ["TRAP_PORT"]
URL = f"http://127.0.0.1:{PORT}"
# Members that name a place, each with a place that the test made.
PLACES = {
    "addresses": URL,
    "backend": f"kubo={URL}",
    "bucket": "s3://made-up",
    "endpoint": URL,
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
    # A text without these characters is no URL, multiaddr or absolute path.
    is_place = isinstance(value, str) and member in PLACES and re.search("[/:]", value)
    return PLACES[member] if is_place else value


@schemathesis.hook
def before_call(context, case, kwargs):
    if isinstance(case.body, (dict, list)):
        case.body = confine(case.body)
