//! Runs the owner's own checks on the restored data.

use std::time::Duration;

use protocol::manifest::{Engine, SourceMeta};

use super::{
    DrillError,
    postgres::{self, PORT},
    restore::{RESTORED, Restored, Restorer},
    tool::Tool,
};

#[derive(Debug, Default)]
pub(super) struct Checks {
    /// Each is `[SOURCE=]SQL`, and must return the single value true.
    pub(super) queries: Vec<String>,
    /// Shell commands, which must exit with 0.
    pub(super) commands: Vec<String>,
    /// Limit for each check.
    pub(super) time_limit: Duration,
}

impl Checks {
    pub(super) fn is_empty(&self) -> bool {
        self.queries.is_empty() && self.commands.is_empty()
    }

    /// Fails unless each query has one database to run in.
    pub(super) fn validate(&self, sources: &[SourceMeta]) -> Result<(), DrillError> {
        let mut queries = self.queries.iter();
        queries.try_for_each(|query| database_of(query, sources).map(drop))
    }

    /// Runs all checks, also after a failure, and returns their results.
    pub(super) fn run(
        &self,
        restorer: &Restorer<'_>,
        sources: &[SourceMeta],
        restored: &[Restored],
    ) -> Vec<Result<(), DrillError>> {
        let run = |check: &str, mut tool: Tool<'_>| {
            tool.time_limit = Some(self.time_limit);
            tool.run(restorer.progress)
                .map_err(|error| failed(check, error.to_string()))
        };
        let queries = self.queries.iter().map(|query| {
            let (index, sql) = database_of(query, sources)?;
            match run(query, query_tool(restorer, &restored[index], sql))?.as_str() {
                "t" | "1" => Ok(()),
                "f" | "0" => Err(failed(query, "it returned false".to_owned())),
                // The value can be personal data.
                _ => Err(failed(
                    query,
                    "it did not return one truth value".to_owned(),
                )),
            }
        });
        let commands = self.commands.iter();
        let commands =
            commands.map(|command| run(command, shell(restorer, restored, command)).map(drop));
        queries.chain(commands).collect()
    }
}

fn failed(check: &str, reason: String) -> DrillError {
    let check = check.to_owned();
    DrillError::Check { check, reason }
}

/// Returns the position of the database of a query, and its SQL.
fn database_of<'a>(query: &'a str, sources: &[SourceMeta]) -> Result<(usize, &'a str), DrillError> {
    let is_database =
        |index: &usize| [Engine::SQLITE, Engine::POSTGRES].contains(&sources[*index].engine);
    let databases: Vec<usize> = (0..sources.len()).filter(is_database).collect();
    let named = databases.iter().find_map(|&index| {
        let sql = query
            .strip_prefix(&sources[index].name)?
            .strip_prefix('=')?;
        Some((index, sql))
    });
    match (named, &databases[..]) {
        (Some(named), _) => Ok(named),
        (None, &[only]) => Ok((only, query)),
        (None, _) => Err(DrillError::Ambiguous {
            what: "a query",
            count: sources.len(),
        }),
    }
}

fn query_tool<'a>(restorer: &Restorer<'a>, database: &Restored, sql: &str) -> Tool<'a> {
    let scratch = restorer.scratch;
    if database.engine == Engine::POSTGRES {
        return postgres::psql(scratch, &database.location.to_string_lossy()).args(["-c", sql]);
    }
    let sqlite = Tool::new(scratch, "sqlite3", "sqlite3").without_environment();
    let sqlite = sqlite.args(["-batch", "-bail", "-readonly", "-init", "/dev/null"]);
    // With the space, SQL that begins with a comment is no option.
    let sql = format!(" {sql}");
    sqlite
        .args([scratch.path(RESTORED).join(&database.name)])
        .args([sql])
}

/// Returns a shell in the directory of the restored sources. Its `psql` reaches the first restored PostgreSQL database.
fn shell<'a>(restorer: &Restorer<'a>, restored: &[Restored], command: &str) -> Tool<'a> {
    let mut shell = Tool::shell(restorer.scratch, "the command", command);
    let command = &mut shell.command;
    command.current_dir(restorer.scratch.path(RESTORED));
    let database = restored
        .iter()
        .find(|source| source.engine == Engine::POSTGRES);
    if let Some((server, database)) = restorer.server.zip(database) {
        command.env("PGHOST", &server.directory).env("PGPORT", PORT);
        command
            .env("PGUSER", &server.role)
            .env("PGDATABASE", &database.name);
    }
    shell
}
