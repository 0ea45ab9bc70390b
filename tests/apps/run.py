"""Creates or uses the database of an application, and prints the result as JSON.

    run.py APPLICATION create URL    migrates and fills the database; prints the planted values
    run.py APPLICATION use URL ID    loads every row, logs in as the user ID, requests pages, and inserts a row

Uploaded files are in `uploads`, below the working directory.
"""

import contextlib
import gc
import importlib.util
import json
import os
import sys

import planting

# Migrations create many classes, and collecting them takes a large part of the time.
gc.disable()
application, action, os.environ["DATABASE_URL"], *user = sys.argv[1:]
with contextlib.redirect_stdout(sys.stderr):
    if importlib.util.find_spec(f"{application}.settings"):
        os.environ["DJANGO_SETTINGS_MODULE"] = f"{application}.settings"
        importlib.import_module("django").setup()
    scenario = importlib.import_module(f"{application}.scenario")
    if action == "create":
        scenario.create()
        result = planting.planted
    else:
        result = scenario.use(int(*user))
print(json.dumps(result))
