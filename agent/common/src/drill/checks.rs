//! Runs the owner's own checks on the restored data.

use std::time::Duration;

use connectors::connector::Dbms;
use protocol::manifest::SourceMeta;

use super::{
    DrillError,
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
            let (index, dbms, sql) = database_of(query, sources)?;
            let program = dbms.query(&restored[index].location, sql);
            match run(query, Tool::of(restorer.scratch, program))?.as_str() {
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
        let commands = commands
            .map(|command| run(command, shell(restorer, sources, restored, command)?).map(drop));
        queries.chain(commands).collect()
    }
}

fn failed(check: &str, reason: String) -> DrillError {
    let check = check.to_owned();
    DrillError::Check { check, reason }
}

/// Returns the position and the engine of the database of a query, and its SQL.
fn database_of<'a>(
    query: &'a str,
    sources: &[SourceMeta],
) -> Result<(usize, &'static dyn Dbms, &'a str), DrillError> {
    let database =
        |index: usize| Some((index, connectors::of(&sources[index].engine).ok()?.dbms()?));
    let databases: Vec<_> = (0..sources.len()).filter_map(database).collect();
    let named = databases.iter().find_map(|&(index, dbms)| {
        let sql = query
            .strip_prefix(&sources[index].name)?
            .strip_prefix('=')?;
        Some((index, dbms, sql))
    });
    match (named, &databases[..]) {
        (Some(named), _) => Ok(named),
        (None, &[(index, dbms)]) => Ok((index, dbms, query)),
        (None, _) => Err(DrillError::Ambiguous {
            what: "a query",
            count: sources.len(),
        }),
    }
}

/// Returns a shell in the directory of the restored sources. Stock clients in it reach the first restored database of each engine.
fn shell<'a>(
    restorer: &Restorer<'a>,
    sources: &[SourceMeta],
    restored: &[Restored],
    command: &str,
) -> Result<Tool<'a>, DrillError> {
    let mut shell = Tool::shell(restorer.scratch, "the command", command);
    let command = &mut shell.command;
    command.current_dir(restorer.scratch.path(RESTORED));
    for (source, database) in sources.iter().zip(restored).rev() {
        if let Some(server) = restorer.server(source) {
            command.envs(server.variables(&database.name)?);
        }
    }
    Ok(shell)
}
