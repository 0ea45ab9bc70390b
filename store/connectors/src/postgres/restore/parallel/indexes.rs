//! Builds indexes and checks foreign keys on the workers, before the leader runs the other statements after the rows.
//!
//! Adding a constraint locks its tables against all other work. So the slow part is a statement of its own, with a weaker lock: the index
//! of a key comes before the key, and the check of a foreign key after it. The leader repeats whatever the server refuses here, and so
//! reports the same error as without workers.

use std::{cmp::Reverse, collections::BTreeMap};

use super::{Parallel, SharedTable};
use crate::postgres::{
    failure::Failure,
    name::TableName,
    restore::{
        staging::Staging,
        statement::{Statement, name, word},
    },
    script::{self, Token},
};

/// Work for a row of an index, relative to the check of its foreign key.
const INDEX_COST: u128 = 2;

/// Statement of the snapshot, in steps for the workers.
struct Task {
    position: usize,
    table: TableName,
    rows: u64,
    steps: Steps,
    /// True until the server refuses a step.
    succeeds: bool,
}

#[derive(Default)]
struct Steps {
    index: Option<String>,
    constraint: Option<String>,
    /// Check of a foreign key, or an index that was postponed.
    last: Option<String>,
    /// Statement that undoes the first step, if the second fails.
    undo: String,
}

impl Parallel {
    /// Runs the statements that the workers can take, and returns the others.
    pub(in crate::postgres::restore) fn build_indexes(
        &mut self,
        statements: Vec<Statement>,
        staging: &Staging,
    ) -> Result<Vec<Statement>, Failure> {
        let plan = |(position, statement): (usize, &Statement)| {
            let table = self.tables.get(statement.object.as_ref()?)?;
            Some(Task {
                position,
                table: table.staged.clone(),
                rows: table.rows,
                steps: self.steps(&statement.sql, table, staging)?,
                succeeds: true,
            })
        };
        let mut tasks: Vec<Task> = statements.iter().enumerate().filter_map(plan).collect();
        self.is_ahead = true;
        self.run(&mut tasks)?;
        let mut statements: Vec<_> = statements.into_iter().map(Some).collect();
        for task in tasks.iter().filter(|task| task.succeeds) {
            statements[task.position] = None;
        }
        Ok(statements.into_iter().flatten().collect())
    }

    fn run(&mut self, tasks: &mut [Task]) -> Result<(), Failure> {
        tasks.sort_by_key(|task| Reverse(task.rows));
        postpone_indexes(tasks, self.workers.count());
        if self.fills_processors && indexes_divide_evenly(tasks, self.workers.count()) {
            // Helpers of the server would find no free processor, and pass their rows through files.
            self.workers.settings += "SET LOCAL max_parallel_maintenance_workers = 0;";
        }
        self.workers.share(tasks.iter_mut(), |worker, task| {
            if let Some(sql) = &task.steps.index {
                task.succeeds = worker.attempt(sql)?;
            }
            Ok(())
        })?;
        // Foreign keys act in the order of their creation.
        tasks.sort_by_key(|task| task.position);
        let mut worker = self.workers.first();
        let mut checks = BTreeMap::<TableName, Vec<&mut Task>>::new();
        for task in tasks.iter_mut().filter(|task| task.succeeds) {
            if let Some(sql) = &task.steps.constraint {
                task.succeeds = worker.attempt(sql)?;
            }
            if task.succeeds && task.steps.last.is_some() {
                checks.entry(task.table.clone()).or_default().push(task);
            } else if !task.succeeds && task.steps.index.is_some() {
                worker.execute(&task.steps.undo)?;
            }
        }
        // The server checks only one foreign key of a table at a time.
        let mut checks: Vec<_> = checks.into_values().collect();
        checks.sort_by_key(|keys| Reverse(keys[0].rows.saturating_mul(keys.len() as u64)));
        self.workers.share(checks.iter_mut(), |worker, keys| {
            for task in keys {
                task.succeeds = worker.attempt(task.steps.last.as_deref().unwrap_or_default())?;
            }
            Ok(())
        })?;
        let mut refused = checks.iter().flatten().filter(|task| !task.succeeds);
        refused.try_for_each(|task| self.workers.first().execute(&task.steps.undo))
    }

    /// Returns `None` for a statement about `table` that only the leader can run.
    fn steps(&self, sql: &str, table: &SharedTable, staging: &Staging) -> Option<Steps> {
        let tokens: Vec<(Token, &str)> = script::tokens(sql).collect();
        let words: Vec<&str> = tokens.iter().map(word).collect();
        let offset = |position: usize| tokens[position].1.as_ptr().addr() - sql.as_ptr().addr();
        let text = |start: usize, end: usize| &sql[offset(start)..offset(end)];
        let find = |wanted: &str| words.iter().position(|word| *word == wanted);
        let end = find(";").filter(|end| end + 1 == words.len())?;
        let (dot, staged) = (find(".")?, table.staged.quoted());
        if let ["create", "index", _, "on", _] | ["create", "unique", "index", _, "on", _] =
            words[..dot]
        {
            let rest = (dot + 2 < end).then(|| text(dot + 2, end))?;
            return (!staging.is_named_in(rest)).then(|| Steps {
                index: Some(format!("{} {staged} {rest}", text(0, dot - 1))),
                ..Steps::default()
            });
        }
        let [
            "alter",
            "table",
            "only",
            _,
            ".",
            _,
            "add",
            "constraint",
            key,
            ref rest @ ..,
        ] = words[..end]
        else {
            return None;
        };
        let (alter, start) = (format!("ALTER TABLE ONLY {staged}"), end - rest.len());
        let (open, close) = (find("(")?, find(")")?);
        match (words.get(start..open)?, &words[close + 1..end]) {
            (["primary", "key"] | ["unique"], []) => {
                let (kind, columns) = (text(start, open), text(open, end));
                let schema = &table.staged.schema;
                Some(Steps {
                    index: Some(format!("CREATE UNIQUE INDEX {key} ON {staged} {columns}")),
                    constraint: Some(format!(
                        "{alter} ADD CONSTRAINT {key} {kind} USING INDEX {key}"
                    )),
                    last: None,
                    undo: format!("DROP INDEX {schema}.{key}"),
                })
            }
            // A key that is NOT VALID or NOT ENFORCED needs no check.
            (["foreign", "key"], ["references", _, ".", _, options @ ..])
                if open < close && !options.contains(&"not") && !options.contains(&".") =>
            {
                let (schema, table) = (name(&tokens[close + 2])?, name(&tokens[close + 4])?);
                let parent = self
                    .tables
                    .get(&TableName { schema, table })?
                    .staged
                    .quoted();
                let (head, options) = (text(start, close + 2), text(close + 5, end));
                Some(Steps {
                    index: None,
                    constraint: Some(format!(
                        "{alter} ADD CONSTRAINT {key} {head} {parent} {options} NOT VALID"
                    )),
                    last: Some(format!("{alter} VALIDATE CONSTRAINT {key}")),
                    undo: format!("{alter} DROP CONSTRAINT {key}"),
                })
            }
            _ => None,
        }
    }
}

/// Returns true if no index is larger than the share of one worker.
fn indexes_divide_evenly(tasks: &[Task], worker_count: usize) -> bool {
    let indexes = tasks.iter().filter(|task| task.steps.index.is_some());
    let mut sizes = indexes.map(|task| u128::from(task.rows));
    let share = sizes.clone().sum::<u128>() / worker_count as u128;
    sizes.all(|size| size <= share)
}

/// Keeps some indexes for the workers that would otherwise wait for the table with the longest checks. No key needs these indexes.
fn postpone_indexes(tasks: &mut [Task], worker_count: usize) {
    let mut loads = BTreeMap::<TableName, u128>::new();
    for task in tasks.iter().filter(|task| task.steps.last.is_some()) {
        *loads.entry(task.table.clone()).or_default() += u128::from(task.rows);
    }
    let longest = loads.values().copied().max().unwrap_or_default();
    let mut idle = (longest * worker_count as u128).saturating_sub(loads.values().sum());
    for Task {
        table, rows, steps, ..
    } in tasks
    {
        let load = loads.entry(table.clone()).or_default();
        let cost = INDEX_COST * u128::from(*rows);
        let fits = cost <= idle && *load + cost <= longest;
        if let Some(sql) = steps
            .index
            .take_if(|sql| fits && sql.starts_with("CREATE INDEX"))
        {
            steps.last = Some(sql);
            (*load, idle) = (*load + cost, idle - cost);
        }
    }
}
