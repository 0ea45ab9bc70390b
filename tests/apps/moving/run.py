"""Runs steps of an application on a database of any engine.

    run.py APPLICATION URL STEP…

    migrate    creates the tables, with the rows that the migrations seed
    fill       uses the application
    check      runs the application's own checks on the rows of `fill`; this advances the counters

The URL is one that souverain takes, or the path of a SQLite database.
"""

import gc
import importlib
import os
import sys
import unittest

# Migrations create many classes, and collecting them takes a large part of the time.
gc.disable()
application, os.environ["DATABASE_URL"], *steps = sys.argv[1:]
importlib.import_module(application).configure()
scenario = importlib.import_module(f"{application}.scenario")
for step in steps:
    if step == "check":
        result = unittest.TextTestRunner().run(unittest.defaultTestLoader.loadTestsFromTestCase(scenario.Checks))
        if not (result.testsRun and result.wasSuccessful()):
            sys.exit(1)
    else:
        getattr(scenario, step)()
