//! The meaning of a schema, for exports of tenants, drafts of rules and requests of persons. `docs/map.md` describes it.
//!
//! The sources, from the strongest to the weakest: the map, foreign keys, the conventions of frameworks, and names.

mod abbreviations;
pub(crate) mod constants;
mod conventions;
mod guess;
mod index;
mod kinds;
mod mixed;
pub mod names;
mod polymorphic;
pub mod purposes;
pub mod secret_texts;
pub mod secrets;
pub mod values;

use std::collections::BTreeMap;

use serde::Deserialize;
use tables::{
    schema::{Schema, Table},
    values::{Purpose, TypeKind},
};

pub use self::kinds::is_lookup;
pub(crate) use self::polymorphic::TypeInUse;
use self::{
    conventions::{TableConvention, is_listed},
    index::Index,
};
use crate::{
    PrivacyError,
    detect::column_name::has_word,
    input::Input,
    map::{DeclaredReference, Map},
};

/// Position of a table, and that of a column in it.
type ColumnId = (usize, usize);

/// Content of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TableKind {
    /// State that is the same for everybody and must not change, such as migrations.
    Framework,
    /// Sessions, caches or queues, with secrets of many persons.
    Transient,
    Persons,
    /// Organisations. [`Model::tenant`] says which of these tables divides the database.
    Tenants,
    /// Neither persons nor tenants, although the name suggests so.
    Things,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SecretKind {
    /// The hash of a password.
    Password,
    Other,
}

/// Conclusion with its reason, which contains no value of a person.
#[derive(Clone, Debug)]
pub struct Reasoned<T> {
    pub value: T,
    pub reason: String,
}

/// Clear reference that neither a constraint nor the map declares. Positions are those of first partitions.
#[derive(Clone, Debug)]
pub struct Guess {
    pub reference: DeclaredReference,
    pub child: ColumnId,
    pub parent: usize,
    pub reason: String,
}

/// Column that looks like a reference, but has no clear parent.
#[derive(Clone, Debug)]
pub struct Open {
    pub table: usize,
    pub column: usize,
    pub reason: String,
    /// Tables that could be the parent.
    pub candidates: Vec<usize>,
    /// The column is the key of a polymorphic pair that no row uses yet.
    pub is_unused: bool,
}

#[derive(Debug)]
pub struct Model<'a> {
    index: Index<'a>,
    /// Kind of each table, at the position of its first partition.
    kinds: Vec<Option<Reasoned<TableKind>>>,
    /// Columns that the map calls secret or not secret.
    declared_secrets: BTreeMap<ColumnId, bool>,
    /// Column with the type, for the key of each polymorphic pair.
    pub pairs: BTreeMap<ColumnId, usize>,
    tenant: Option<Reasoned<String>>,
    pub guesses: Vec<Guess>,
    pub open: Vec<Open>,
}

impl<'a> Model<'a> {
    /// Reads no rows, so polymorphic pairs stay open.
    pub fn new(schema: &'a Schema, map: &Map) -> Result<Self, PrivacyError> {
        Self::build(None, schema, map)
    }

    /// Also reads the types of polymorphic pairs.
    pub fn read(
        input: &mut Input<'_>,
        schema: &'a Schema,
        map: &Map,
    ) -> Result<Self, PrivacyError> {
        Self::build(Some(input), schema, map)
    }

    fn build(
        input: Option<&mut Input<'_>>,
        schema: &'a Schema,
        map: &Map,
    ) -> Result<Self, PrivacyError> {
        let index = Index::new(schema, &map.all_references(schema)?.references);
        let mut model = Self {
            kinds: kinds::of_tables(&index, map),
            declared_secrets: BTreeMap::new(),
            pairs: BTreeMap::new(),
            tenant: None,
            guesses: Vec::new(),
            open: Vec::new(),
            index,
        };
        // `Map::check` reports names that do not exist. An older snapshot can lack them.
        for (names, is_secret) in [(&map.secret, true), (&map.not_secret, false)] {
            for (table, column) in names.iter().flat_map(|name| schema.columns_named(name)) {
                let id = (table.index, column);
                model.declared_secrets.insert(id, is_secret);
            }
        }
        let paired = model.guess_pairs(input)?;
        model.guess_by_names(&paired);
        let plain = map.plain_columns(schema);
        model.guesses.retain(|guess| !plain.contains(&guess.child));
        model
            .open
            .retain(|open| !plain.contains(&(open.table, open.column)));
        model.confirm_frameworks(map);
        model.guesses.sort_by_key(|guess| guess.child);
        model.open.sort_by_key(|open| (open.table, open.column));
        model.tenant = model.find_tenant(map);
        Ok(model)
    }

    pub fn kind(&self, table: &Table) -> Option<Reasoned<TableKind>> {
        self.kinds[self.index.first(table).index].clone()
    }

    /// Returns the open columns that may refer to a person.
    pub fn open_to_persons(&self) -> impl Iterator<Item = &Open> {
        let is_person =
            |&table: &usize| self.is(&self.index.schema.tables[table], TableKind::Persons);
        (self.open.iter())
            .filter(move |open| open.candidates.is_empty() || open.candidates.iter().any(is_person))
    }

    /// Returns the first partition of each table.
    pub fn tables(&self) -> impl Iterator<Item = &'a Table> {
        self.index.tables.iter().copied()
    }

    /// Returns the partition that stands for a whole table.
    pub fn first(&self, table: &Table) -> &'a Table {
        self.index.first(table)
    }

    /// Returns the columns with an e-mail address of the row's own person.
    pub fn identifiers(&self, table: &Table) -> Vec<String> {
        let by_name = names::emails(table);
        names::column_names(table, |column| {
            by_name.contains(&table.columns[column].name)
                || (self.convention(table, column, |known| &known.identifiers)).is_some()
        })
    }

    /// Returns true if a convention says that the person in a column only worked on the row.
    pub fn is_worked_on(&self, table: &Table, column: usize) -> bool {
        (self.convention(table, column, |known| &known.worked_on)).is_some()
    }

    /// Returns true if a convention says that a column names something outside the database.
    pub fn is_external(&self, table: &Table, column: usize) -> bool {
        (self.convention(table, column, |known| &known.not_references)).is_some()
    }

    /// Returns true for a column such as `shop_id`, `created_by` or `tenant`.
    pub(crate) fn may_name_owner(&self, table: &Table, column: usize) -> bool {
        let name = &table.columns[column].name;
        let first = names::words(name).into_iter().next();
        let names_group = first.is_some_and(|word| has_word(names::GROUPS, &word))
            && !purposes::ends_with(name, &["size", "count"]);
        let has_name = purposes::looks_like_key(table, column)
            || names::names_person(table, column)
            || names_group;
        has_name && !self.is_external(table, column)
    }

    /// Returns true for a table that can say who has a row of another: by its name, or because it has only links, dates and flags.
    pub(crate) fn is_grant(&self, table: &Table) -> bool {
        let first = self.first(table);
        let pairs = self.pairs.range((first.index, 0)..(first.index + 1, 0));
        let types: Vec<usize> = pairs.map(|(_, column)| *column).collect();
        let has_only_links = first.columns.iter().enumerate().all(|(column, own)| {
            own.is_rowid
                || own.domain.is_date()
                || own.domain.kind == TypeKind::Boolean
                || types.contains(&column)
                || first.primary.contains(&column)
                || self.index.declared.contains_key(&(first.index, column))
                || purposes::looks_like_key(first, column)
        });

        let is_event = !types.is_empty() && purposes::is_log(table);
        (has_only_links || purposes::lists_audiences(table))
            && !purposes::is_annotation(table)
            && !is_event
    }

    pub fn is(&self, table: &Table, kind: TableKind) -> bool {
        let own = self.kinds[self.index.first(table).index].as_ref();
        own.is_some_and(|own| own.value == kind)
    }

    /// Returns the column that names the tenants, as `--tenant` takes it.
    pub fn tenant(&self) -> Option<Reasoned<String>> {
        self.tenant.clone()
    }

    pub fn secret(&self, table: &Table, column: usize) -> Option<Reasoned<SecretKind>> {
        let by_name = secrets::of_column(table, column);
        let listed = |list| self.convention(table, column, list);
        let (value, reason) = match self.declared_secrets.get(&(table.index, column)) {
            Some(false) => return None,
            Some(true) => (
                by_name.map_or(SecretKind::Other, |(kind, _)| kind),
                "the map says so".to_owned(),
            ),
            None if self.is(table, TableKind::Framework)
                || listed(|known| &known.not_secret).is_some() =>
            {
                return None;
            }
            None => (listed(|known| &known.password).map(|why| (SecretKind::Password, why)))
                .or_else(|| listed(|known| &known.secret).map(|why| (SecretKind::Other, why)))
                .or(by_name)?,
        };
        Some(Reasoned { value, reason })
    }

    /// Returns the reason why the application breaks if the values of a column change.
    pub fn structure(&self, table: &Table, column: usize) -> Option<String> {
        let (first, position) = self.index.first_column(table, column)?;
        if self.secret(table, column).is_some() {
            None
        } else if self
            .pairs
            .range((first.index, 0)..(first.index + 1, 0))
            .any(|(_, own)| *own == position)
        {
            Some("the type of a polymorphic reference".to_owned())
        } else if self.index.names_settings(first, position) {
            Some("the keys of settings".to_owned())
        } else if table.columns[column].domain.purpose == Some(Purpose::TreePath) {
            Some("the path in a tree".to_owned())
        } else {
            self.convention(table, column, |known| &known.structure)
        }
    }

    /// Returns the reason, if a convention has a column in one of its lists.
    fn convention(
        &self,
        table: &Table,
        column: usize,
        list: fn(&TableConvention) -> &Vec<String>,
    ) -> Option<String> {
        let name = names::snake(&table.columns[column].name);
        let mut applied = self.index.conventions(table).iter();
        let (framework, _) = applied.find(|(_, known)| is_listed(list(known), &name))?;
        Some(by_convention(framework))
    }
}

fn by_convention(framework: &str) -> String {
    format!("a convention of {framework}")
}
