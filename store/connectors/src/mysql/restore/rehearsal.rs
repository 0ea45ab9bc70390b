//! Creates each view, routine, trigger and event once beside the target, and drops it again.
//!
//! These objects cannot be renamed into place, so they are created after the swap. Then nothing should fail any more. A rehearsal
//! also proves that the SQL of an object is a single statement.

use std::collections::{BTreeSet, HashMap};

use tables::sql::TokenKind;

use super::{old_code, session, stage::Stage};
use crate::mysql::{
    catalog::languages::without_libraries,
    client::Client,
    failure::{Failure, code},
    lexer::{rewrite, tokens},
    literal::{quote, string},
    object::{Object, ObjectKind},
};

pub(super) struct Rehearsal<'a> {
    stage: &'a Stage,
    account: &'a str,
    /// Name of the database in the source.
    source: &'a str,
    /// Names of the objects on the stage.
    staged: BTreeSet<String>,
    created: Vec<Object>,
    /// For each definer, true if the account may set it.
    definers: HashMap<String, bool>,
    /// Titles of the objects whose results clash with the default collation, if these are wanted.
    pub(super) clashes: Option<Vec<String>>,
    warnings: Vec<String>,
}

impl<'a> Rehearsal<'a> {
    pub(super) fn new(
        stage: &'a Stage,
        account: &'a str,
        source: &'a str,
        tables: &BTreeSet<String>,
    ) -> Self {
        Self {
            stage,
            account,
            source,
            staged: tables.clone(),
            created: Vec::new(),
            definers: HashMap::new(),
            clashes: None,
            warnings: Vec::new(),
        }
    }

    /// Returns the object as the account can create it.
    pub(super) fn run(&mut self, client: &mut Client, object: Object) -> Result<Object, Failure> {
        let trial = self.staged_form(&object);
        match execute_in(client, &trial, &trial.sql) {
            Ok(()) => {
                if let Some(titles) = &mut self.clashes
                    && old_code::clashes(client, &trial)?
                {
                    titles.push(object.to_string());
                }
                self.created.push(trial);
            }
            // A column can have the name of a table, and is then renamed by mistake. Only the swap can tell.
            Err(failure) if self.is_in_doubt(&object, &failure) => {}
            Err(failure) => return Err(failure),
        }
        if matches!(object.kind, ObjectKind::View | ObjectKind::Function) {
            self.staged.insert(object.name.clone());
        }
        self.warn_of_source(&object);
        Ok(match &object.definer {
            Some((user, host)) if !self.may_define(client, user, host)? => object.without_definer(),
            _ => object,
        })
    }

    /// Drops the objects, and returns the warnings.
    pub(super) fn end(mut self, client: &mut Client) -> Result<Vec<String>, Failure> {
        for object in self.created.iter().rev() {
            client.execute(object.kind.drop_sql(&object.name))?;
        }
        self.warnings
            .extend(self.clashes.as_deref().and_then(old_code::clash_warning));
        Ok(self.warnings)
    }

    fn is_in_doubt(&self, object: &Object, failure: &Failure) -> bool {
        let lacks_view =
            failure.is(&[code::NO_SUCH_TABLE]) && failure.to_string().contains("souverain_import_");
        object.kind == ObjectKind::View
            && !self.stage.is_separate()
            && (lacks_view || failure.is(&[code::NO_SUCH_COLUMN]))
    }

    fn staged_form(&self, object: &Object) -> Object {
        let mut object = object.without_definer().disabled();
        if self.stage.is_separate() {
            return object;
        }
        // The libraries have temporary names.
        object = object.with_sql(&without_libraries(&object.sql));
        let (name, table) = (
            self.stage.name(&object.name),
            object.table.as_ref().map(|t| self.stage.name(t)),
        );
        object = object.with_sql(&rewrite(&object.sql, |before, rest| {
            let (previous, token) = (before.last()?, &rest[0]);
            let is_staged = match object.kind {
                ObjectKind::View => {
                    token.kind == TokenKind::QuotedName
                        && !previous.is(".")
                        && !previous.is("AS")
                        && self.staged.contains(&token.text)
                }
                // In the syntax of Oracle, a routine can end with its name.
                _ => {
                    rest.len() == 1
                        && previous.is("END")
                        && token.names(&object.name)
                        && object.context.sql_mode.contains("ORACLE")
                }
            };
            is_staged.then(|| (1, quote(&self.stage.name(&token.text))))
        }));
        object.renamed(&name, table.as_deref())
    }

    fn warn_of_source(&mut self, object: &Object) {
        let source = self.source;
        let names_source = tokens(&object.sql)
            .windows(2)
            .any(|pair| pair[0].names(source) && pair[1].is("."));
        // The export has removed the name from views.
        if names_source
            && object.kind != ObjectKind::View
            && source != self.stage.target
            && !self.staged.contains(source)
        {
            self.warnings.push(format!("{object} names the database {source}, and so uses that one instead of the restored one"));
        }
    }

    fn may_define(&mut self, client: &mut Client, user: &str, host: &str) -> Result<bool, Failure> {
        let (definer, account) = (format!("{user}@{host}"), self.account);
        if let Some(known) = (definer == account)
            .then_some(&true)
            .or(self.definers.get(&definer))
        {
            return Ok(*known);
        }
        let probe = self.stage.temporary("\0definer");
        let host = if host.is_empty() {
            String::new()
        } else {
            format!("@{}", string(host))
        };
        let is_allowed = match client.execute(format!(
            "CREATE DEFINER={}{host} VIEW {probe} AS SELECT 1",
            string(user)
        )) {
            Ok(outcome) => {
                if client
                    .warnings(outcome)?
                    .iter()
                    .any(|w| w.is(&[code::NO_SUCH_DEFINER]))
                {
                    self.warnings.push(format!("the server has no account {definer}: the views, routines, triggers and events that it defines fail until you create it"));
                }
                client.execute(format!("DROP VIEW {probe}"))?;
                true
            }
            Err(failure) if failure.is_refusal() => {
                self.warnings.push(format!("{account} may not set the definer {definer}: its views, routines, triggers and events now run as {account}"));
                false
            }
            Err(failure) => return Err(failure),
        };
        self.definers.insert(definer, is_allowed);
        Ok(is_allowed)
    }
}

/// Runs a statement under the settings of an object.
pub(super) fn execute_in(client: &mut Client, object: &Object, sql: &str) -> Result<(), Failure> {
    let done = client
        .execute(object.context.sql())
        .and_then(|_| client.execute(sql));
    let reset = client.execute(session::reset());
    done.and(reset).map(drop)
}
