//! The applications in `tests/apps/moving` pass their own checks after a move into the schema that their migrations made.

use std::{fs, path::Path};

use souverain_tests::{
    child,
    program::{CommandOutput, Sandbox},
    python,
};

use crate::engines::{Database, Engine};

const DJANGO: Application = Application {
    name: "museum",
    requirements: "requirements.txt",
};
const SQLALCHEMY: Application = Application {
    name: "ledger",
    requirements: "requirements.txt",
};
const AIRFLOW: Application = Application {
    name: "pipeline",
    requirements: "pipeline/requirements.txt",
};

#[test]
#[ignore = "long: runs the migrations nine times"]
fn django_moves_in_all_six_directions() {
    DJANGO.assert_moves_in_all_directions();
}

#[test]
#[ignore = "long: runs the migrations nine times"]
fn sqlalchemy_moves_in_all_six_directions() {
    SQLALCHEMY.assert_moves_in_all_directions();
}

/// The frameworks choose other types for UUIDs and JSON in MariaDB than in MySQL.
#[test]
#[ignore = "long: runs the migrations eight times"]
fn both_frameworks_move_between_mysql_and_mariadb() {
    for application in [DJANGO, SQLALCHEMY] {
        application.assert_moves(Engine::Mysql, &[Engine::Mariadb]);
        application.assert_moves(Engine::Mariadb, &[Engine::Mysql]);
    }
}

#[test]
#[ignore = "long: installs Airflow"]
fn airflow_runs_a_dag_after_a_move_from_sqlite_to_postgres() {
    AIRFLOW.assert_moves(Engine::Sqlite, &[Engine::Postgres]);
}

struct Application {
    name: &'static str,
    requirements: &'static str,
}

impl Application {
    fn assert_moves_in_all_directions(&self) {
        self.assert_moves(Engine::Sqlite, &[Engine::Postgres, Engine::Mysql]);
        self.assert_moves(Engine::Postgres, &[Engine::Sqlite, Engine::Mysql]);
        self.assert_moves(Engine::Mysql, &[Engine::Sqlite, Engine::Postgres]);
    }

    fn assert_moves(&self, from: Engine, to: &[Engine]) {
        let sandbox = Sandbox::new();
        let source = create_database(&sandbox, from);
        self.run(&sandbox, &source, &["migrate", "fill"]);
        sandbox.ok(&["export", &argument(&source)]);
        // A check that also fails without a move is wrong itself.
        self.run(&sandbox, &source, &["check"]);
        for &engine in to {
            let target = create_database(&sandbox, engine);
            self.run(&sandbox, &target, &["migrate"]);
            let into = argument(&target);
            sandbox.ok(&["import", "latest", "--into", &into, "--data-only", "--yes"]);
            self.run(&sandbox, &target, &["check"]);
        }
    }

    #[track_caller]
    fn run(&self, sandbox: &Sandbox, database: &Database, steps: &[&str]) {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("apps/moving");
        let pinned = fs::read_to_string(folder.join(self.requirements)).expect("reads");
        let pinned = pinned.lines().filter(|line| !line.starts_with('#'));
        let packages = python::install(&pinned.chain(["--no-deps"]).collect::<Vec<_>>());
        let output = CommandOutput::run(
            child::command("python3")
                .arg(folder.join("run.py"))
                .args([self.name, database.url.as_str()])
                .args(steps)
                .env("PYTHONPATH", &packages)
                // Compiling the packages at each start would double the time.
                .env("PYTHONPYCACHEPREFIX", packages.join("bytecode"))
                .env_remove("PYTHONDONTWRITEBYTECODE")
                .current_dir(sandbox.path("")),
        );
        assert_eq!(
            output.code,
            Some(0),
            "{steps:?} in {database:?}:\n{}{}",
            output.stdout,
            output.stderr
        );
    }
}

fn create_database(sandbox: &Sandbox, engine: Engine) -> Database {
    let database = engine.create(sandbox, "");
    if engine.flavor().is_some() {
        database.execute("ALTER DATABASE CHARACTER SET utf8mb4");
    }
    database
}

fn argument(database: &Database) -> String {
    if database.engine == Engine::Sqlite {
        format!("sqlite:{}", database.url)
    } else {
        database.url.clone()
    }
}
