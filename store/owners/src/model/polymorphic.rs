//! Finds the parents of polymorphic pairs, such as `record_id` and `record_type`, from the types that their rows have.

use std::collections::{BTreeMap, BTreeSet, HashMap, hash_map::Entry};

use tables::schema::Table;

use super::{
    ColumnId, Guess, Model, Open,
    conventions::{self, PairConvention},
    guess::can_be_key,
    names::{entity, names_person, words},
};
use crate::{PrivacyError, Problem, input::Input, map::DeclaredReference};

/// Maximum number of types in one column. A column with more holds something else.
const TYPES_MAX: usize = 2000;
/// Maximum length in bytes of the name of a type.
const NAME_LEN_MAX: usize = 200;
/// Last words in the names of columns that can have types.
const TYPE_WORDS: &[&str] = &["type", "kind", "table", "model", "entity", "class"];

struct Pair<'a> {
    table: &'a Table,
    key: usize,
    type_column: usize,
    convention: &'a PairConvention,
}

/// Parts of the name of each type, by its key in a table of types.
type TypeNames = BTreeMap<String, Vec<String>>;

/// Value in the type column of a polymorphic pair.
pub(crate) struct TypeInUse {
    /// Key of the pair.
    pub key: ColumnId,
    pub value: String,
    /// Table that the value names.
    pub parent: Option<usize>,
}

impl<'a> Model<'a> {
    /// Returns the references for a column that the operator has linked to a key.
    ///
    /// The key of a polymorphic pair gets one for each type that can mean that table. Without a type, it would also lead there from
    /// the rows of other things with the same id.
    pub fn declare(
        &self,
        input: &mut Input<'_>,
        from: &str,
        to: &str,
    ) -> Result<Vec<DeclaredReference>, PrivacyError> {
        let reference = DeclaredReference::new(from.to_owned(), to.to_owned());
        let (table, column) = self.index.schema.find_column(from)?[0];
        let key = (self.first(table).index, column);
        let parent = self.first(self.index.schema.find_column(to)?[0].0).index;
        let Some(&type_column) = self.pairs.get(&key) else {
            let Some((type_name, value)) = self.doubtful_type(input, table, column, parent)? else {
                return Ok(vec![reference]);
            };
            return Err(Problem::new(
                format!("{type_name} names tables, so {from} may refer to others than {to}"),
                format!("write a [[reference]] into the map, with `when = {{ {type_name} = {value:?} }}` if it does, and `via` under [personal.{}]", table.name()),
            ).into());
        };

        let types = self.read_pairs(input, &[key])?;
        let naming = |parent| types.iter().filter(move |one| one.parent == parent);
        let mut fitting: Vec<&TypeInUse> = naming(Some(parent)).collect();
        if fitting.is_empty() && naming(None).count() == 1 {
            fitting.extend(naming(None));
        }

        let type_name = &table.columns[type_column].name;
        if fitting.is_empty() {
            return Err(Problem::new(
                format!("{from} refers to the table that {type_name} names, and no single type means {to}"),
                format!("write a [[reference]] with `when = {{ {type_name} = \"TYPE\" }}` into the map, and `via` under [personal.{}]", table.name()),
            ).into());
        }
        let typed = fitting
            .iter()
            .map(|one| reference.clone().only_when(type_name, &one.value));
        Ok(typed.collect())
    }

    /// Returns a column that may tell the parent of a key although their names show no pair, and its value for this parent.
    fn doubtful_type(
        &self,
        input: &mut Input<'_>,
        table: &'a Table,
        key: usize,
        parent: usize,
    ) -> Result<Option<(&'a str, String)>, PrivacyError> {
        let table = self.first(table);
        if self.index.declared.contains_key(&(table.index, key)) || names_person(table, key) {
            return Ok(None);
        }

        let convention = &PairConvention::default();
        for (type_column, column) in table.columns.iter().enumerate() {
            let is_type = |word: &String| TYPE_WORDS.contains(&word.as_str());
            let mut pairs = self.pairs.iter();
            let is_taken = pairs.any(|(key, &taken)| key.0 == table.index && taken == type_column);
            if is_taken || !words(&column.name).last().is_some_and(is_type) {
                continue;
            }

            let pair = Pair {
                table,
                key,
                type_column,
                convention,
            };
            for (value, parts) in self.types_in_use(input, &pair, &mut HashMap::new())? {
                let named = self.table_of_type(table, &parts);
                if named.is_some_and(|(named, _)| named.index == parent) {
                    return Ok(Some((&column.name, value)));
                }
            }
        }
        Ok(None)
    }

    /// Reads the types of the pairs with these keys.
    pub(crate) fn read_pairs(
        &self,
        input: &mut Input<'_>,
        keys: &[ColumnId],
    ) -> Result<Vec<TypeInUse>, PrivacyError> {
        let mut found = Vec::new();
        let mut tables_of_types = HashMap::new();
        for pair in self.pairs() {
            let key = (pair.table.index, pair.key);
            if !keys.contains(&key) {
                continue;
            }

            for (value, parts) in self.types_in_use(input, &pair, &mut tables_of_types)? {
                let parent = self.table_of_type(pair.table, &parts);
                let parent = parent.map(|(table, _)| table.index);
                found.push(TypeInUse { key, value, parent });
            }
        }
        Ok(found)
    }

    /// Adds a guess for each type in use. Returns the keys of the pairs.
    pub(super) fn guess_pairs(
        &mut self,
        mut input: Option<&mut Input<'_>>,
    ) -> Result<BTreeSet<ColumnId>, PrivacyError> {
        let (mut paired, mut tables_of_types) = (BTreeSet::new(), HashMap::new());
        for pair in self.pairs() {
            let mut types = TypeNames::new();
            if let Some(input) = input.as_deref_mut() {
                types = self.types_in_use(input, &pair, &mut tables_of_types)?;
            }
            if self.add_pair(&pair, &types) {
                paired.insert((pair.table.index, pair.key));
                self.pairs
                    .insert((pair.table.index, pair.key), pair.type_column);
            }
        }
        Ok(paired)
    }

    fn pairs(&self) -> Vec<Pair<'a>> {
        let (index, mut pairs) = (&self.index, Vec::new());
        for &table in &index.tables {
            let positions: HashMap<&str, usize> = (index.columns[table.index].iter())
                .enumerate()
                .map(|(position, name)| (name.as_str(), position))
                .collect();
            for (key, name) in index.columns[table.index].iter().enumerate() {
                let id = (table.index, key);
                let is_free = index.declared_types.contains_key(&id)
                    || !(index.declared.contains_key(&id) || table.primary == [key]);
                let found = conventions::pair(name, |name| positions.get(name).copied());
                let found = found.filter(|_| is_free && can_be_key(&table.columns[key].domain));
                pairs.extend(found.map(|(type_column, convention)| Pair {
                    table,
                    key,
                    type_column,
                    convention,
                }));
            }
        }
        pairs
    }

    fn types_in_use(
        &self,
        input: &mut Input<'_>,
        pair: &Pair<'_>,
        tables_of_types: &mut HashMap<usize, TypeNames>,
    ) -> Result<TypeNames, PrivacyError> {
        let mut values = BTreeSet::new();
        for table in self.index.schema.named(pair.table.name()) {
            let same = |column: usize| table.column(&pair.table.columns[column].name);
            let (key, column) = (same(pair.key)?, same(pair.type_column)?);
            input.rows(table, &[key, column], |row| {
                if let (Some(_), Some(value)) = (row.value(key)?, row.value(column)?)
                    && values.len() <= TYPES_MAX
                    && (1..=NAME_LEN_MAX).contains(&value.text.len())
                    && !values.contains(&*value.text)
                {
                    values.insert(value.text.into_owned());
                }
                Ok(())
            })?;
        }
        let Some(name) = &pair.convention.types else {
            let parts = |value: &str| {
                let parts = value.split([':', '\\', '.', '/']);
                parts
                    .filter(|part| !part.is_empty())
                    .map(str::to_owned)
                    .collect()
            };
            let named = values.into_iter().map(|value| {
                let parts = parts(&value);
                (value, parts)
            });
            return Ok(named.collect());
        };
        let mut names = &TypeNames::new();
        if let [table] = self.index.named(pair.table, &entity(&words(name))) {
            names = match tables_of_types.entry(table.index) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(new) => new.insert(self.read_types(input, table, pair.convention)?),
            };
        }
        let named = values.into_iter().map(|value| {
            let parts = names.get(&value).cloned().unwrap_or_default();
            (value, parts)
        });
        Ok(named.collect())
    }

    fn read_types(
        &self,
        input: &mut Input<'_>,
        table: &Table,
        convention: &PairConvention,
    ) -> Result<TypeNames, PrivacyError> {
        let parts = convention.name.iter();
        let parts = parts.filter_map(|name| self.index.position(table, name));
        let columns: Vec<usize> = self.key_of(table, "id").into_iter().chain(parts).collect();
        let mut names = TypeNames::new();
        input.rows(table, &columns, |row| {
            let mut texts = Vec::new();
            for &column in &columns {
                texts.extend(row.value(column)?.map(|value| value.text.into_owned()));
            }
            if let Some((key, parts)) = texts.split_first() {
                names.insert(key.clone(), parts.to_vec());
            }
            Ok(())
        })?;
        Ok(names)
    }

    /// Returns false if the values show that the columns are no such pair, like `room_id` and `room_type`.
    fn add_pair(&mut self, pair: &Pair<'a>, types: &TypeNames) -> bool {
        let (table, child) = (pair.table, (pair.table.index, pair.key));
        let type_name = &table.columns[pair.type_column].name;
        let declared = self.index.declared_types.get(&child);
        let (mut guesses, mut unknown) = (Vec::new(), Vec::new());
        for (value, parts) in types {
            match self.table_of_type(table, parts) {
                _ if declared.is_some_and(|declared| declared.contains(value)) => {}
                Some((parent, key)) => guesses.push(Guess {
                    reference: DeclaredReference::new(table.label(pair.key), parent.label(key))
                        .only_when(type_name, value),
                    child,
                    parent: parent.index,
                    reason: format!("{type_name} names this table"),
                }),
                None => unknown.push(parts.join(".")),
            }
        }
        let is_class = |name: &String| {
            name.starts_with(char::is_uppercase)
                && name.contains(char::is_lowercase)
                && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '.')
        };
        let is_pair = !guesses.is_empty()
            || declared.is_some()
            || types.is_empty()
            || pair.convention.types.is_some()
            || unknown.iter().any(is_class)
            || names_person(table, pair.key);
        if !is_pair || types.len() > TYPES_MAX {
            return false;
        }
        let is_unused = types.is_empty() && declared.is_none();
        if is_unused || !unknown.is_empty() {
            // Other values could be data of persons.
            unknown.retain(|name| is_class(name) || pair.convention.types.is_some());
            let reason = match (is_unused, unknown.join(", ")) {
                (true, _) => format!("no value of {type_name} shows the parent yet"),
                (false, names) if names.is_empty() => {
                    format!("a value of {type_name} names no table")
                }
                (false, names) => format!("no table fits these values of {type_name}: {names}"),
            };
            self.open.push(Open {
                table: table.index,
                column: pair.key,
                reason,
                candidates: Vec::new(),
                is_unused,
            });
        }
        self.guesses.extend(guesses);
        true
    }

    /// Returns the table of a type such as `App\Models\User`, and its key. The longest name that a table has decides.
    fn table_of_type(&self, from: &'a Table, parts: &[String]) -> Option<(&'a Table, usize)> {
        let name = |start: usize| entity(&words(&parts[start..].join("_")));
        let found = (0..parts.len())
            .map(|start| self.index.named(from, &name(start)))
            .find(|tables| !tables.is_empty());
        let last = || {
            Some(
                self.index
                    .ending_in(from, &name(parts.len().checked_sub(1)?)),
            )
        };
        let [table] = found.or_else(last)? else {
            return None;
        };
        Some((table, self.key_of(table, "id")?))
    }
}
