//! Takes the code that stays behind out of a copy, with all that depends on it.

use std::collections::{BTreeSet, HashMap};

use tables::schema::{Edit, Piece, Schema};

use super::code::Verdicts;
use crate::{PrivacyError, Problem, map::CodeLine};

/// Code that a copy lacks.
#[derive(Clone, Debug, Default)]
pub(super) struct Withheld {
    /// Edits inside the statements that stay.
    pub(super) edits: Vec<Edit>,
    /// Tables and columns that have lost their default or their expression.
    pub(super) columns: BTreeSet<(String, String)>,
    /// Names for the tenant. Code that may tell of another tenant has only its kind.
    pub(super) labels: BTreeSet<String>,
    /// Names of the code that the map has no line for.
    pub(super) undeclared: BTreeSet<String>,
    /// Tables, types and keys that stay although they name other tenants.
    pub(super) naming: BTreeSet<String>,
}

struct Node<'a> {
    statement: usize,
    piece: Piece<'a>,
    /// Key under `[code]`.
    name: String,
    names_others: bool,
}

impl Withheld {
    /// Marks the statements in `is_removed` that go as a whole. Ignores those that are marked already.
    pub(super) fn find(
        schema: &Schema,
        verdicts: &Verdicts,
        names_others: impl Fn(&Piece<'_>) -> bool,
        is_removed: &mut [bool],
    ) -> Result<Self, PrivacyError> {
        let mut nodes = Vec::new();
        let statements = schema.statements().iter().enumerate();
        for (at, statement) in statements.filter(|(at, _)| !is_removed[*at]) {
            let home = schema.mentions(statement).home;
            nodes.extend(schema.pieces(statement).into_iter().map(|piece| Node {
                statement: at,
                name: verdicts.name(&piece, home.as_deref()),
                names_others: names_others(&piece),
                piece,
            }));
        }

        let mut found = Self::default();
        let mut seeds = Vec::new();
        for (at, node) in nodes.iter().enumerate() {
            let decision = verdicts.decision(&node.name);
            if node.piece.is_structure {
                let title = || {
                    schema
                        .mentions(&schema.statements()[node.statement])
                        .title()
                };
                found.naming.extend(node.names_others.then(title));
            } else if decision.map_or(node.names_others, |line| line == CodeLine::Withhold) {
                seeds.push(at);
            }
        }

        for (at, seed) in with_dependents(schema, &nodes, seeds) {
            let node = &nodes[at];
            if is_indispensable(schema, &node.piece) {
                let name = &nodes[seed].name;
                return Err(Problem::new(
                    format!("cannot leave out the {name}: the {} needs it", node.name),
                    format!("if tenants may have it, write {name:?} = \"deliver\" under [code] in the map"),
                )
                .into());
            }
            is_removed[node.statement] |= node.piece.edits.is_empty();
            found.add(node, verdicts);
        }
        Ok(found)
    }

    fn add(&mut self, node: &Node<'_>, verdicts: &Verdicts) {
        let piece = &node.piece;
        self.edits.extend_from_slice(&piece.edits);
        self.columns
            .extend(piece.owner.clone().zip(piece.column.clone()));
        if piece.kind.is_empty() {
            return;
        }

        let may_tell = node.names_others || verdicts.has_key(&node.name);
        self.labels.insert(if may_tell && piece.column.is_none() {
            piece.kind.clone()
        } else {
            piece.title()
        });
        if !verdicts.has_line(&node.name) {
            self.undeclared.insert(node.name.clone());
        }
    }
}

/// Returns some nodes and all that depend on them, each with the first node of its chain.
fn with_dependents(schema: &Schema, nodes: &[Node<'_>], seeds: Vec<usize>) -> Vec<(usize, usize)> {
    if seeds.is_empty() {
        return Vec::new();
    }

    let statements = schema.statements();
    let mut users = HashMap::<String, Vec<usize>>::new();
    for (at, node) in nodes.iter().enumerate() {
        for name in schema.uses(&statements[node.statement], &node.piece) {
            users.entry(name).or_default().push(at);
        }
    }

    let mut found = Vec::new();
    let mut is_found = vec![false; nodes.len()];
    let mut pending: Vec<(usize, usize)> = seeds.into_iter().map(|at| (at, at)).collect();
    while let Some((at, seed)) = pending.pop() {
        if std::mem::replace(&mut is_found[at], true) {
            continue;
        }
        found.push((at, seed));
        let node = &nodes[at];
        for name in schema.provides(&statements[node.statement], &node.piece) {
            let users = users.remove(&name).into_iter().flatten();
            pending.extend(users.map(|user| (user, seed)));
        }
    }
    found
}

/// Returns true for a table, and for a generated column that a key needs.
fn is_indispensable(schema: &Schema, piece: &Piece<'_>) -> bool {
    let (Some(owner), Some(column), "generated") = (&piece.owner, &piece.column, &*piece.kind)
    else {
        return piece.kind == "table";
    };
    schema.tables.iter().any(|table| {
        let keys = &table.description.keys;
        let mut foreign = keys.foreign.iter();
        (table.own_name() == owner && keys.primary.contains(column))
            || foreign.any(|key| {
                schema.syntax.plain_name(&key.table) == *owner && key.references.contains(column)
            })
    })
}
