//! The applications in `tests/apps`, on masked copies, on exports of one tenant, and after requests of persons.
//!
//! These tests take more than five seconds, because they install the applications and run their migrations.

mod masking;
mod persons;
mod put_back;
mod tenants;

use std::{
    fs,
    path::Path,
    sync::{
        LazyLock,
        atomic::{AtomicU32, Ordering},
    },
};

use serde_json::Value;
use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox, fill_in_database, tree},
    python,
};

use super::{SERVER, new_database, run};

static WAGTAIL: LazyLock<Application> = LazyLock::new(|| Application::create("cms"));
static DJANGO_TENANTS: LazyLock<Application> = LazyLock::new(|| Application::create("schools"));
static FLASK: LazyLock<Application> = LazyLock::new(|| Application::create("shop"));

/// A value that `tests/apps/planting.py` recorded.
#[derive(Debug)]
struct Planted {
    value: String,
    kind: String,
    tenant: Option<u64>,
    person: Option<u64>,
}

impl Planted {
    fn is_secret(&self) -> bool {
        self.kind == "secret"
    }
}

/// An application whose database has the same name, and is only used as a template.
struct Application {
    name: &'static str,
    planted: Vec<Planted>,
    /// Paths and contents of the uploaded files.
    files: Vec<(String, String)>,
}

impl Application {
    fn create(name: &'static str) -> Self {
        let (folder, url) = (Sandbox::empty(), SERVER.create_database(name));
        let planted = run_python(&folder, &[name, "create", &url]);
        let planted = planted.as_array().expect("a list").iter();
        let planted = planted.map(|planted| Planted {
            value: planted["value"].as_str().expect("text").to_owned(),
            kind: planted["kind"].as_str().expect("text").to_owned(),
            tenant: planted["tenant"].as_u64(),
            person: planted["person"].as_u64(),
        });
        let application = Self {
            name,
            planted: planted.collect(),
            files: read_files(&folder.path("")),
        };
        application.assert_all_in(&dump(&url), |_| true);
        application
    }

    fn deploy(&self) -> Deployment {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!("{}{}", self.name, COUNT.fetch_add(1, Ordering::Relaxed));
        let url = SERVER.create_database_with(&name, &format!("TEMPLATE {}", self.name));
        let sandbox = Sandbox::new();
        for (path, content) in &self.files {
            sandbox.write(path, content);
        }
        Deployment { sandbox, name, url }
    }

    /// Runs the application in a folder as a user, and asserts that every page answers. Returns the report of `run.py`.
    fn assert_works(&self, folder: &Sandbox, url: &str, user: u32) -> Value {
        let report = run_python(folder, &[self.name, "use", url, &user.to_string()]);
        let pages = report["pages"].as_object().expect("an object");
        assert!(
            !pages.is_empty() && pages.values().all(|status| status == 200),
            "{pages:#?}"
        );
        report
    }

    #[track_caller]
    fn assert_all_in(&self, text: &str, selects: impl Fn(&Planted) -> bool) {
        let (_, missing) = self.search(text, selects);
        assert!(missing.is_empty(), "missing: {missing:?}");
    }

    #[track_caller]
    fn assert_none_in(&self, text: &str, selects: impl Fn(&Planted) -> bool) {
        let (found, _) = self.search(text, selects);
        assert!(found.is_empty(), "found: {found:#?}");
    }

    /// Returns the lines that have one of the selected values in any case, and the values that no line has.
    fn search(&self, text: &str, selects: impl Fn(&Planted) -> bool) -> (Vec<String>, Vec<&str>) {
        let text = text.to_lowercase();
        let (mut found, mut missing) = (Vec::new(), Vec::new());
        for Planted { value, .. } in self.planted.iter().filter(|planted| selects(planted)) {
            let needle = value.to_lowercase();
            match text.lines().find(|line| line.contains(&needle)) {
                Some(line) => found.push(format!("{value} in {line:.300}")),
                None => missing.push(value.as_str()),
            }
        }
        assert_ne!(found.len() + missing.len(), 0, "no value is selected");
        (found, missing)
    }
}

/// A home, with a copy of an application's database and files.
struct Deployment {
    sandbox: Sandbox,
    name: String,
    url: String,
}

impl Deployment {
    /// Runs a command whose arguments have no spaces. `DB` stands for the database.
    fn run(&self, command: &str) -> CommandOutput {
        run(&self.sandbox, &fill_in_database(command, &self.url))
    }

    fn ok(&self, command: &str) -> String {
        self.run(command).succeeded().stdout.trim_end().to_owned()
    }

    /// Imports the database in a snapshot. Returns its URL.
    fn restore(&self, cid: &str) -> String {
        let target = new_database();
        self.sandbox
            .ok(&["import", cid, "--source", &self.name, "--into", &target]);
        target
    }
}

fn run_python(folder: &Sandbox, arguments: &[&str]) -> Value {
    let requirements = include_str!("../../../apps/requirements.txt").lines();
    let mut requirements: Vec<&str> = requirements.filter(|line| !line.starts_with('#')).collect();
    requirements.push("--no-deps");
    let packages = python::install(&requirements);
    let output = child::command("python3")
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/apps/run.py"))
        .args(arguments)
        .env("PYTHONPATH", &packages)
        // Compiling the packages at each start would double the time.
        .env("PYTHONPYCACHEPREFIX", packages.join("bytecode"))
        .env_remove("PYTHONDONTWRITEBYTECODE")
        .current_dir(folder.path(""))
        .output();
    let output = CommandOutput::of(output.expect("Python 3 is installed"));
    assert_eq!(output.code, Some(0), "{arguments:?}:\n{}", output.stderr);
    serde_json::from_str(&output.stdout).expect("JSON")
}

fn dump(url: &str) -> String {
    let output = SERVER.tool("pg_dump").arg(url).output().expect("runs");
    CommandOutput::of(output).succeeded().stdout
}

/// Returns the relative path and the text of each file below a folder.
fn read_files(folder: &Path) -> Vec<(String, String)> {
    let files = tree(folder).into_iter();
    let files = files.filter(|(_, hash)| hash != "directory");
    files
        .map(|(path, _)| {
            let text = fs::read_to_string(folder.join(&path)).expect("text");
            (path.display().to_string(), text)
        })
        .collect()
}

/// Returns the names and contents of the files below a folder as one text.
fn text_of_files(folder: &Path) -> String {
    let files = read_files(folder).into_iter();
    files
        .flat_map(<[String; 2]>::from)
        .collect::<Vec<_>>()
        .join("\n")
}
