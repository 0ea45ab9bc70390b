//! The validator of Frictionless Data, installed from PyPI.

use std::path::Path;

use crate::python;

const PACKAGES: [&str; 5] = [
    "frictionless==5.21.0",
    "ijson==3.6.0",
    "jsonlines==4.0.0",
    "pandas==3.1.2",
    "pyarrow==27.0.0",
];

/// Prints each error of the package in each folder, and the number of rows that were read.
const VALIDATE: &str = "import sys, frictionless
for folder in sys.argv[1:]:
    report = frictionless.validate(folder + '/datapackage.json')
    for kind, message in report.flatten(['type', 'message']): print(folder, kind, message)
    print(folder, 'rows:', sum(task.stats.get('rows') or 0 for task in report.tasks))";

/// Validates the descriptions and all rows of some folders in a directory. Returns a line for each error, and `FOLDER rows: N`.
#[must_use]
pub fn validate(directory: &Path, folders: &[&str]) -> String {
    python::run(&python::install(&PACKAGES), directory, VALIDATE, folders)
}
