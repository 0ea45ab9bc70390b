//! References between tables, and what their names say about the owner of a row.

use std::collections::{HashMap, HashSet};

use tables::schema::{Schema, Table};

use super::names::{FORM_PARTS, FORMS, PARTS, PRIVATE};
use owners::{
    detect::column_name::has_word,
    map::{DeclaredReference, Reference, ReferenceKind},
    model::{
        Model,
        names::{
            HELPERS, OWNERS, PERSONS, RECIPIENTS, describes_person, is_named, short_name, singular,
            words,
        },
    },
};

/// Reference between the first partitions of two different tables.
pub(super) struct Link<'a> {
    pub(super) child: &'a Table,
    /// Column that names the reference in a rule.
    pub(super) column: usize,
    pub(super) parent: &'a Table,
    /// Only the rows of one type have the reference.
    pub(super) is_polymorphic: bool,
    /// A line of `[links]` declares the reference. No stored erasure has such lines.
    is_listed: bool,
    /// Entry that the map needs, with its reason, if the link is only a guess.
    pub(super) guess: Option<(DeclaredReference, String)>,
}

pub(super) struct Links<'a> {
    all: Vec<Link<'a>>,
    /// Positions in `all`, by table.
    by_child: Vec<Vec<usize>>,
    by_parent: Vec<Vec<usize>>,
    /// Number of references that use each column.
    uses: HashMap<(usize, usize), usize>,
}

impl<'a> Links<'a> {
    pub(super) fn new(schema: &'a Schema, references: &[Reference], model: &Model<'a>) -> Self {
        let mut uses = HashMap::new();
        for Reference { child, .. } in references {
            for &column in &child.columns {
                *uses.entry((child.table, column)).or_default() += 1;
            }
        }
        let mut all = Vec::new();
        for reference in references.iter().filter(|reference| reference.is_owned) {
            let (child, key) = (&schema.tables[reference.child.table], &reference.parents[0]);
            let parent = &schema.tables[key.table];
            // In a composite key, avoid a column such as `tenant_id`, which other keys have too.
            let is_common = |&(&own, &other): &(&usize, &usize)| {
                let is_namesake = child.columns[own].name == parent.columns[other].name;
                (
                    reference.is_period(schema, own),
                    uses[&(child.index, own)],
                    is_namesake,
                )
            };
            let columns = reference.child.columns.iter().zip(&key.columns);
            all.extend(columns.min_by_key(is_common).map(|(&column, _)| Link {
                child,
                column,
                parent: model.first(parent),
                is_polymorphic: !reference.when.is_empty(),
                is_listed: reference.kind != ReferenceKind::Plain,
                guess: None,
            }));
        }
        // If one type of a polymorphic column is unclear, a search along the others would miss rows.
        let open: HashSet<_> = model
            .open
            .iter()
            .map(|open| (open.table, open.column))
            .collect();
        let guesses = model
            .guesses
            .iter()
            .filter(|guess| !open.contains(&guess.child));
        all.extend(guesses.map(|guess| Link {
            child: &schema.tables[guess.child.0],
            column: guess.child.1,
            parent: &schema.tables[guess.parent],
            is_polymorphic: guess.reference.has_condition(),
            is_listed: false,
            guess: Some((guess.reference.clone(), guess.reason.clone())),
        }));
        all.retain(|link| {
            link.child.name() != link.parent.name()
                && model.first(link.child).index == link.child.index
        });
        let by = |end: fn(&Link<'_>) -> usize| {
            owners::schema::by_table(schema.tables.len(), all.iter().map(|link| [end(link)]))
        };
        Self {
            by_child: by(|link| link.child.index),
            by_parent: by(|link| link.parent.index),
            all,
            uses,
        }
    }

    pub(super) fn from(&self, table: &Table) -> impl Iterator<Item = &Link<'a>> + Clone {
        self.by_child[table.index].iter().map(|&at| &self.all[at])
    }

    pub(super) fn to(&self, table: &Table) -> impl Iterator<Item = &Link<'a>> + Clone {
        self.by_parent[table.index].iter().map(|&at| &self.all[at])
    }

    pub(super) fn is_reference(&self, table: &Table, column: usize) -> bool {
        self.uses.contains_key(&(table.index, column))
            || self.from(table).any(|link| link.column == column)
    }
}

impl Link<'_> {
    pub(super) fn name(&self) -> &str {
        &self.child.columns[self.column].name
    }

    pub(super) fn has_word(&self, list: &str) -> bool {
        words(self.name()).iter().any(|word| has_word(list, word))
    }

    /// Returns true for `user_id` and `author_id`, but not for `reported_user_id` or `updated_by`.
    pub(super) fn names_owner(&self) -> bool {
        let names = [self.parent, self.child].map(|table| words(short_name(table)));
        let [parent, child] =
            names.map(|words| words.iter().map(|word| singular(word)).collect::<Vec<_>>());
        let mut own = words(self.name());
        own.retain(|word| !has_word("id uuid guid fk ptr pk key no number", word));
        let is_owner = |word: &String| {
            let word = word.strip_suffix("id").unwrap_or(word);
            has_word(OWNERS, word)
                || (self.is_listed && self.has_word("uid"))
                || has_word(PERSONS, word)
                || parent.iter().any(|name| name == word)
                || parent.concat() == word
        };
        let is_neutral =
            |word: &String| child.contains(word) || has_word("resource auth app", word);
        let is_clear =
            own.iter().any(is_owner) && own.iter().all(|word| is_owner(word) || is_neutral(word));
        let is_key = |key: &usize| self.parent.columns[*key].name == self.name();
        (is_clear || self.child.primary == [self.column] || self.parent.primary.iter().any(is_key))
            && !self.has_word(HELPERS)
            && !self.has_word(RECIPIENTS)
    }

    /// Returns true if the child's rows are clearly parts of the parent's, and not the answers of others to them.
    pub(super) fn is_part(&self) -> bool {
        let last = |table| {
            words(short_name(table))
                .pop()
                .map(|word| singular(&word))
                .unwrap_or_default()
        };
        // Django writes `socialaccount` and `orderitem`.
        let is_private =
            |word: &String| has_word(PRIVATE, word) && last(self.parent).ends_with(word);
        let (child, column) = (last(self.child), words(self.name()).concat());
        let starts = [last(self.parent), column.trim_end_matches("id").to_owned()];
        let mut rests = starts.iter().filter_map(|start| child.strip_prefix(start));
        let names_part = is_named(self.child, PARTS) || rests.any(|rest| has_word(PARTS, rest));
        let describes_visitor =
            || (0..self.child.columns.len()).any(|column| describes_person(self.child, column));
        let names_part = names_part
            && (self.is_polymorphic || !describes_visitor())
            && (!is_named(self.parent, FORMS) || is_named(self.child, FORM_PARTS));
        let is_bound = self.extends_name() || self.is_required();
        match self.is_polymorphic {
            true => names_part,
            false if self.child.primary == [self.column] => true,
            false if names_part || is_named(self.parent, PRIVATE) => is_bound,
            false => is_bound && words(self.name()).iter().any(is_private),
        }
    }

    /// Returns true for a link such as that from `order_lines` to `orders`.
    pub(super) fn extends_name(&self) -> bool {
        let [child, parent] = [self.child, self.parent].map(|table| words(short_name(table)));
        child.len() > parent.len()
            && (child.iter().zip(&parent)).all(|(own, other)| singular(own) == singular(other))
    }

    pub(super) fn is_required(&self) -> bool {
        self.child.columns[self.column].domain.is_required
    }

    pub(super) fn is_unique(&self) -> bool {
        let mut unique = self.child.description.keys.unique.iter();
        self.child.primary == [self.column] || unique.any(|key| key == &[self.name()])
    }
}
