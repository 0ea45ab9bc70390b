//! Finds the statements that define or name the objects of other tenants, and those that depend on them.

use std::collections::{BTreeSet, HashMap, HashSet};

use tables::schema::{Content, Mentions, Object, Piece, Schema, Statement};

use super::{Hidden, code::Verdicts, conditions::TenantTest, withheld::Withheld};
use crate::{
    PrivacyError, Problem,
    subset::{Scope, mentioned::parts},
};

/// Minimum length of a name that means a tenant wherever it appears. Shorter ones can be aliases.
const DISTINCT_LEN_MIN: usize = 4;
/// Maximum number of words in the name of a schema or a partition that is found inside other names and texts.
const WORDS_MAX: usize = 6;
/// Maximum number of removed objects that a caution names. Each of thousands of tenants can have its own.
const TITLES_MAX: usize = 20;
/// Objects that are no code, and that a copy can lose if no table needs them.
const DISPENSABLE: [Object; 3] = [Object::Type, Object::Domain, Object::Sequence];

pub(super) struct Removal {
    /// True for each statement that the copy must not have.
    pub(super) is_removed: Vec<bool>,
    pub(super) code: Withheld,
    pub(super) cautions: Vec<String>,
}

pub(super) fn remove(
    schema: &Schema,
    scope: &Scope,
    hidden: &Hidden,
    verdicts: &Verdicts,
) -> Result<Removal, PrivacyError> {
    let mut graph = Dependencies::new(schema, hidden);
    graph.keep_tables()?;
    let count = graph.statements.len();
    let is_seed: Vec<bool> = (0..count).map(|at| graph.is_of_other(at)).collect();
    (0..count)
        .filter(|&at| is_seed[at])
        .for_each(|at| graph.remove(at));

    let names = graph.distinct_names();
    let tenant = TenantTest::new(schema, scope);
    for (at, statement) in graph.statements.iter().enumerate() {
        let is_own = scope.own_schema.is_some() && graph.mentions[at].home == scope.own_schema;
        if graph.is_removed[at] || is_own {
            continue;
        }
        let is_dispensable = DISPENSABLE.iter().any(|&object| statement.creates(object));
        if statement.reads_partitions_of(&hidden.unpartitioned)
            || tenant.covers_only_others(statement)
            || (is_dispensable && mentions_any(statement.contents(), &names))
        {
            graph.remove(at);
        }
    }
    let lost = (0..count).filter(|&at| graph.is_removed[at] && !is_seed[at]);
    let lost = lost.filter(|&at| !graph.mentions[at].defines.is_empty());
    let lost = lost.map(|at| graph.title(at)).collect();

    let names_others =
        |piece: &Piece<'_>| tenant.has_other_key(piece) || mentions_any(piece.contents(), &names);
    let code = Withheld::find(schema, verdicts, names_others, &mut graph.is_removed)?;
    graph.remove_roles();

    let lists = [
        (
            "left out of the schema, because they name other tenants or their objects",
            &lost,
        ),
        (
            "code that stays behind until [code] in the map delivers it and all that it needs",
            &code.undeclared,
        ),
        (
            "the copy needs these objects, although they may name other tenants",
            &code.naming,
        ),
    ];
    let lists = lists.into_iter().filter(|(_, titles)| !titles.is_empty());
    let cautions = lists.map(|(what, titles)| format!("{what}: {}", abridged(titles).join(", ")));
    Ok(Removal {
        cautions: cautions.collect(),
        is_removed: graph.is_removed,
        code,
    })
}

struct Dependencies<'a> {
    statements: &'a [Statement],
    hidden: &'a Hidden,
    mentions: Vec<Mentions>,
    /// Statements by the names that they define.
    definitions: HashMap<String, Vec<usize>>,
    /// Statements by the names that they need, or have in a string.
    users: HashMap<String, Vec<usize>>,
    /// True for the definitions of the tables that stay, and of everything that these need.
    is_needed: Vec<bool>,
    is_removed: Vec<bool>,
}

impl<'a> Dependencies<'a> {
    fn new(schema: &'a Schema, hidden: &'a Hidden) -> Self {
        let statements = schema.statements();
        let read = |statement| schema.mentions(statement);
        let mentions: Vec<Mentions> = statements.iter().map(read).collect();
        // A function can name a partition without its schema.
        let short = |name: &'a str| name.rsplit('.').next().unwrap_or(name);
        let mut partitions: HashMap<&str, &String> = hidden
            .tables
            .iter()
            .map(|name| (short(name), name))
            .collect();
        for name in schema.tables.iter().map(|table| table.own_name()) {
            if !hidden.tables.contains(name) {
                partitions.remove(short(name));
            }
        }
        let (mut definitions, mut users) =
            (HashMap::<_, Vec<_>>::new(), HashMap::<_, Vec<_>>::new());
        for (at, (statement, found)) in statements.iter().zip(&mentions).enumerate() {
            for name in &found.defines {
                definitions.entry(name.clone()).or_default().push(at);
            }
            let in_strings = statement.names_in_texts().filter_map(|word| {
                (word.qualified).or_else(|| partitions.get(&*word.text).map(|name| (*name).clone()))
            });
            for name in in_strings.chain(found.needs.iter().cloned()) {
                users.entry(name).or_default().push(at);
            }
        }
        Self {
            statements,
            hidden,
            mentions,
            definitions,
            users,
            is_needed: vec![false; statements.len()],
            is_removed: vec![false; statements.len()],
        }
    }

    /// Returns true if a statement is about a schema or a partition of another tenant.
    fn is_of_other(&self, at: usize) -> bool {
        let Mentions { home, subject, .. } = &self.mentions[at];
        (home.as_ref()).is_some_and(|home| self.hidden.schemas.contains(home))
            || (subject.as_ref()).is_some_and(|name| self.hidden.tables.contains(name))
    }

    /// Marks what the remaining tables need. Fails if another tenant has one of these objects.
    fn keep_tables(&mut self) -> Result<(), PrivacyError> {
        let mut pending: Vec<usize> = (0..self.statements.len())
            .filter(|&at| self.statements[at].defines_columns() && !self.is_of_other(at))
            .collect();
        let (mut problems, mut seen) = (Vec::new(), HashSet::new());
        while let Some(at) = pending.pop() {
            self.is_needed[at] = true;
            let names = self.mentions[at]
                .needs
                .iter()
                .filter(|name| seen.insert(*name));
            for &other in names
                .filter_map(|name| self.definitions.get(name))
                .flatten()
            {
                if !self.is_of_other(other) {
                    pending.push(other);
                    continue;
                }
                problems.push(Problem::new(
                    format!(
                        "cannot leave out {}, which belongs to another tenant: {} needs it",
                        self.title(other),
                        self.title(at)
                    ),
                    "move the object to a schema that all tenants share, such as public",
                ));
            }
        }
        PrivacyError::check(problems)
    }

    /// Removes a statement, and all that depend on it.
    fn remove(&mut self, start: usize) {
        let mut pending = vec![start];
        while let Some(at) = pending.pop() {
            if self.is_needed[at] || std::mem::replace(&mut self.is_removed[at], true) {
                continue;
            }
            let Mentions {
                defines, subject, ..
            } = &self.mentions[at];
            for name in defines {
                // A constraint or a function can have the name of an object that stays.
                let mut all = self.definitions[name].iter();
                if !all.any(|&other| self.is_needed[other]) {
                    pending.extend(self.users.remove(name).into_iter().flatten());
                }
            }
            // The sequence of a table goes with it.
            if self.statements[at].changes_sequence() {
                let own = subject.as_ref().and_then(|name| self.definitions.get(name));
                pending.extend(own.into_iter().flatten());
            }
        }
    }

    /// Returns the names of the hidden schemas and partitions that are no ordinary words of the application.
    fn distinct_names(&self) -> HashSet<String> {
        let tables = (self.hidden.tables.iter()).filter_map(|name| name.rsplit('.').next());
        let schemas = self.hidden.schemas.difference(&self.hidden.unused);
        let all = schemas
            .map(String::as_str)
            .chain(tables)
            .chain(self.hidden.partitions.iter().map(String::as_str));
        let mut names: HashSet<String> = (all.filter(|name| name.len() >= DISTINCT_LEN_MIN))
            .map(|name| parts(name).join("_"))
            .collect();
        let needed = self.statements.iter().zip(&self.is_needed);
        let contents = needed.filter(|(_, is)| **is).flat_map(|(statement, _)| {
            statement.contents_without_partitions(&self.hidden.unpartitioned)
        });
        for content in contents.filter(|content| !content.is_free_text) {
            if names.is_empty() {
                break;
            }
            for phrase in phrases(content.text) {
                names.remove(&phrase);
            }
        }
        names
    }

    /// Removes the creation of the roles that no remaining policy names.
    fn remove_roles(&mut self) {
        let kept = self.statements.iter().zip(&self.is_removed);
        let policies =
            kept.filter(|(statement, gone)| !**gone && statement.creates(Object::Policy));
        let used: HashSet<&str> = (policies.flat_map(|(statement, _)| statement.contents()))
            .map(|content| content.text)
            .collect();
        for (statement, is_removed) in self.statements.iter().zip(&mut self.is_removed) {
            *is_removed |= statement
                .created_role()
                .is_some_and(|role| !used.contains(&*role));
        }
    }

    fn title(&self, at: usize) -> String {
        self.mentions[at].title()
    }
}

/// Returns true if a statement has one of some names, alone or as a part of a name or a string.
fn mentions_any<'t>(
    mut contents: impl Iterator<Item = Content<'t>>,
    names: &HashSet<String>,
) -> bool {
    !names.is_empty()
        && contents.any(|content| phrases(content.text).any(|phrase| names.contains(&phrase)))
}

/// Returns each run of consecutive words in a text, joined by underscores.
fn phrases(text: &str) -> impl Iterator<Item = String> {
    let parts = parts(text);
    let count = parts.len();
    let runs = (0..count)
        .flat_map(move |start| (start..count.min(start + WORDS_MAX)).map(move |end| start..=end));
    runs.map(move |run| parts[run].join("_"))
}

fn abridged(titles: &BTreeSet<String>) -> Vec<String> {
    let more = titles.len().saturating_sub(TITLES_MAX);
    titles
        .iter()
        .take(TITLES_MAX)
        .cloned()
        .chain((more > 0).then(|| format!("and {more} more")))
        .collect()
}
