//! Secrets in rows that a tenant gets but does not own, such as the password of a user who is a member of several tenants.

mod checked;
mod replace;
mod settings;
mod values;

use std::collections::{BTreeMap, BTreeSet};

use protocol::manifest::{Omission, OmissionKind};
use tables::{
    rows::Value,
    schema::{Constraint, ConstraintKind, Schema, Table},
    values::TypeKind,
};

use self::checked::Checks;
pub(super) use self::{
    settings::{Settings, may_name_secret},
    values::without_secret_members,
};
use crate::{
    PrivacyError, Problem,
    input::Input,
    map::{Map, Reference},
    model::{Model, SecretKind, TableKind},
    subset::{Request, Seed, Subset, columns::is_unique, withheld::Detail},
};

/// New values of a row, by column.
type Changes = BTreeMap<usize, Option<Value<'static>>>;

/// Reason why a value, or a part of it, is a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    Column,
    /// JSON has secret members.
    Members,
    /// Another column has a name such as `smtp_password`.
    SettingName,
    /// A setting has a secret in its text, such as the password in a URL.
    SettingText,
}

/// Secrets in one column.
#[derive(Default)]
pub(super) struct Found {
    rows: u64,
    findings: BTreeSet<Finding>,
}

/// Replacement of a secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Blank {
    Null,
    /// An empty text, which is the hash of no password.
    Empty,
    /// A random value, because anybody could present a known one as a token.
    Random,
    /// NULL or a random value, whichever the CHECK constraints accept in each row.
    Checked,
    /// The same JSON without its secret members.
    Members,
}

/// Columns with secrets, by table.
pub(super) struct Blanks {
    columns: BTreeMap<usize, Vec<(usize, Blank)>>,
    /// Secrets by table and column.
    found: BTreeMap<(usize, usize), Found>,
    /// Columns whose JSON can keep its other members, each with its table.
    in_json: BTreeSet<(usize, usize)>,
    settings: BTreeMap<usize, Settings>,
    /// Constraints of the columns with [`Blank::Checked`], by table and column.
    checks: BTreeMap<(usize, usize), Checks>,
    seed: Seed,
}

impl Finding {
    pub(super) const ALL: [Self; 4] = [
        Self::Column,
        Self::Members,
        Self::SettingName,
        Self::SettingText,
    ];

    /// `label` is the `TABLE.COLUMN`.
    pub(super) fn omission(self, label: String) -> Omission {
        let kind = match self {
            Self::Column => OmissionKind::Secrets,
            Self::Members => OmissionKind::SecretMembers,
            Self::SettingName => OmissionKind::SecretSettings,
            Self::SettingText => OmissionKind::SecretTexts,
        };
        Omission::new(kind, vec![label])
    }
}

impl Found {
    pub(super) fn has_settings(&self) -> bool {
        self.findings.contains(&Finding::SettingName)
            || self.findings.contains(&Finding::SettingText)
    }
}

impl Blank {
    /// Returns the replacement that the constraints of a column allow. `keys` are the columns at the ends of references.
    pub(super) fn of(
        schema: &Schema,
        model: &Model<'_>,
        keys: &BTreeSet<(usize, usize)>,
        table: &Table,
        column: usize,
    ) -> Option<Self> {
        let domain = &table.columns[column].domain;
        let checks: Vec<&Constraint> = checked::constraints(schema, table, column)
            .map(|(check, _)| check)
            .collect();
        let accepts_null = |check: &&Constraint| {
            matches!(check.kind, ConstraintKind::Check) && !check.expression.can_refuse_null()
        };
        let is_password =
            (model.secret(table, column)).is_some_and(|kind| kind.value == SecretKind::Password);
        if keys.contains(&(table.index, column)) {
            return None;
        }
        let can_be_null =
            !domain.is_required && !schema.may_have_equal_nulls(&table.columns[column].name);
        let is_text = domain.is_text();
        match domain.kind {
            _ if can_be_null && checks.iter().all(accepts_null) => Some(Self::Null),
            _ if !checks.is_empty() => Checks::new(schema, table, column).map(|_| Self::Checked),
            _ if is_text && is_password && !is_unique(table, &[column]) => Some(Self::Empty),
            TypeKind::Json | TypeKind::Array(_) => Some(Self::Empty),
            TypeKind::Uuid | TypeKind::Binary => Some(Self::Random),
            TypeKind::Integer { .. } if !is_in_key(table, column) => Some(Self::Random),
            _ if domain.is_map() => Some(Self::Empty),
            _ => is_text.then_some(Self::Random),
        }
    }

    /// Returns a replacement that keeps the other members of JSON, unless only the database can evaluate a constraint.
    fn of_members(schema: &Schema, table: &Table, column: usize) -> Option<Self> {
        if checked::constraints(schema, table, column).next().is_none() {
            return Some(Self::Members);
        }
        Checks::new(schema, table, column).map(|_| Self::Checked)
    }
}

impl Blanks {
    /// Finds the replacements for all secrets, and fails if one has none. Adds a caution for those that the map does not name.
    pub(super) fn new(
        input: &mut Input<'_>,
        schema: &Schema,
        model: &Model<'_>,
        request: &Request,
        subset: &mut Subset,
    ) -> Result<Self, PrivacyError> {
        let map = &request.map;
        let keys = linked_columns(subset.references());
        let mut declared = BTreeMap::new();
        for name in &map.secret {
            let columns = schema.columns_named(name).into_iter();
            declared.extend(columns.map(|(table, column)| ((table.index, column), name)));
        }
        let denied = map
            .not_secret
            .iter()
            .flat_map(|name| schema.columns_named(name));
        let in_both: BTreeSet<String> = denied
            .filter(|(table, column)| declared.contains_key(&(table.index, *column)))
            .map(|(table, column)| table.label(column))
            .collect();
        subset.cautions.extend(in_both.into_iter().map(|label| {
            format!("the map lists {label} in both `secret` and `not-secret`, so the tenant gets its values; remove one of the two")
        }));
        let is_delivered = |&(table, column): &(usize, usize)| {
            subset.has_owners(table)
                && !subset.scope.hides(table, column, Detail::All)
                && subset.count(&schema.tables[table]) > 0
        };
        let in_own_rows = BTreeSet::from_iter(
            declared
                .iter()
                .filter(|(id, _)| is_delivered(id))
                .map(|(_, name)| name.as_str()),
        );
        if !in_own_rows.is_empty() {
            subset.cautions.push(format!("a tenant gets these secrets in its own rows, unless `withhold` in the map lists them: {}", Vec::from_iter(in_own_rows).join(", ")));
        }
        let mut blanks = Self {
            columns: BTreeMap::new(),
            found: BTreeMap::new(),
            in_json: BTreeSet::new(),
            settings: BTreeMap::new(),
            checks: BTreeMap::new(),
            seed: Seed::or_random(request.seed.as_ref())?,
        };
        let mut problems = Vec::new();
        let mut undeclared = BTreeMap::<(String, bool), u64>::new();
        for table in schema.user_tables() {
            for (column, found) in find(input, model, map, schema, subset, table)? {
                let id = (table.index, column);
                let mut blank = Blank::of(schema, model, &keys, table, column);
                if found.findings.contains(&Finding::Members)
                    && !keys.contains(&id)
                    && let Some(of_members) = Blank::of_members(schema, table, column)
                {
                    blanks.in_json.insert(id);
                    if of_members == Blank::Checked || !found.has_settings() {
                        blank = Some(of_members);
                    }
                }
                let Some(blank) = blank else {
                    let problem =
                        refusal(table, column, "a key, a CHECK or its type needs the values");
                    problems.push(match declared.get(&id) {
                        Some(name) => map.places.locate("secret", name, problem),
                        None => problem,
                    });
                    continue;
                };
                blanks.add(schema, table, column, blank);
                if !declared.contains_key(&id) {
                    *undeclared
                        .entry((table.label(column), found.has_settings()))
                        .or_default() += found.rows;
                }
                blanks.found.insert(id, found);
            }
        }
        PrivacyError::check(problems)?;
        blanks.try_out(input, schema, subset)?;
        subset.cautions.extend(undeclared.into_iter().map(|((label, has_settings), count)| {
            if has_settings {
                return format!("the secret settings in {label} are blank in the rows that are not the tenant's alone (rows: {count}); `secret` in the map blanks the other settings too, and `not-secret` gives all to the tenant");
            }
            format!("the secrets in {label} are blank in the rows that are not the tenant's alone (rows: {count}); list the column in `secret` of the map, or in `not-secret` if the tenant may have them")
        }));
        Ok(blanks)
    }

    fn add(&mut self, schema: &Schema, table: &Table, column: usize, blank: Blank) {
        self.columns
            .entry(table.index)
            .or_default()
            .push((column, blank));
        self.settings
            .entry(table.index)
            .or_insert_with(|| Settings::of(table));
        if blank == Blank::Checked {
            let checks = Checks::new(schema, table, column).expect("they were compiled before");
            self.checks.insert((table.index, column), checks);
        }
    }

    /// Fails before anything is written if a CHECK refuses all replacements in a row.
    fn try_out(
        &self,
        input: &mut Input<'_>,
        schema: &Schema,
        subset: &Subset,
    ) -> Result<(), PrivacyError> {
        let tables: BTreeSet<usize> = self.checks.keys().map(|(table, _)| *table).collect();
        for table in tables.into_iter().map(|table| &schema.tables[table]) {
            let all: Vec<usize> = (0..table.columns.len()).collect();
            subset.rows(input, table, &all, |row| {
                match subset.owns_secrets(table, row.number) {
                    true => Ok(()),
                    false => self.write(row, &mut Vec::new()),
                }
            })?;
        }
        Ok(())
    }

    pub(super) fn columns(&self, table: &Table) -> &[(usize, Blank)] {
        self.columns.get(&table.index).map_or(&[], Vec::as_slice)
    }

    pub(super) fn omissions(&self, schema: &Schema) -> impl Iterator<Item = Omission> {
        self.found
            .iter()
            .flat_map(move |(&(table, column), found)| {
                let findings = found.findings.iter();
                findings.map(move |finding| finding.omission(schema.tables[table].label(column)))
            })
    }
}

fn refusal(table: &Table, column: usize, cause: &str) -> Problem {
    Problem::new(
        format!(
            "cannot blank {} in rows that are not the tenant's alone: {cause}",
            table.label(column)
        ),
        "exclude the table, or list the column in `not-secret` of the map if the tenant may have these values",
    )
}

/// Returns true for a part of a unique key, in which random numbers could collide.
fn is_in_key(table: &Table, column: usize) -> bool {
    let keys = &table.description.keys;
    (keys.unique.iter().chain([&keys.primary])).any(|key| key.contains(&table.columns[column].name))
}

/// Returns the columns at both ends of references.
pub(super) fn linked_columns(references: &[Reference]) -> BTreeSet<(usize, usize)> {
    let whole = references
        .iter()
        .filter(|reference| reference.path.is_none());
    let keys = whole.flat_map(|reference| reference.parents.iter().chain([&reference.child]));
    (keys.flat_map(|key| key.columns.iter().map(|column| (key.table, *column)))).collect()
}

/// Counts for each column of a table the secrets in the selected rows that are not the tenant's alone.
pub(super) fn find(
    input: &mut Input<'_>,
    model: &Model<'_>,
    map: &Map,
    schema: &Schema,
    subset: &Subset,
    table: &Table,
) -> Result<BTreeMap<usize, Found>, PrivacyError> {
    let mut counts = BTreeMap::<usize, Found>::new();
    if !subset.withholds_secrets(table) {
        return Ok(counts);
    }
    let all = 0..table.columns.len();
    let is_secret: Vec<bool> = all
        .clone()
        .map(|column| model.secret(table, column).is_some())
        .collect();
    let is_in = |names: &[String], column: usize| {
        let mut listed = names.iter().flat_map(|name| schema.columns_named(name));
        listed.any(|(other, own)| (other.index, own) == (table.index, column))
    };
    // Keys of a list, as long as all their values are labels.
    let mut labels: BTreeSet<usize> = all
        .clone()
        .filter(|&column| {
            is_secret[column]
                && !subset.has_owners(table.index)
                && values::may_have_labels(table, column)
                && !is_in(&map.secret, column)
                && (table.primary.contains(&column)
                    || linked_columns(subset.references()).contains(&(table.index, column)))
        })
        .collect();
    let can_hold_json = |column: usize| {
        let domain = table.columns[column].domain.innermost();
        // A lax engine stores any value in any column.
        let is_lax = !schema.syntax.features().is_strict && !table.columns[column].is_rowid;
        // The JSON of a migration names columns such as `password`, and has no values of them.
        (is_lax || matches!(domain.kind, TypeKind::Json | TypeKind::Binary) || domain.is_text())
            && !model.is(table, TableKind::Framework)
    };
    let settings = Settings::of(table);
    let is_setting =
        |column: usize| settings.names.contains(&column) || settings.values.contains(&column);
    let columns: Vec<usize> = all
        .filter(|&column| is_secret[column] || can_hold_json(column) || is_setting(column))
        .collect();
    if columns.is_empty() {
        return Ok(counts);
    }
    subset.rows(input, table, &columns, |row| {
        for &column in columns
            .iter()
            .filter(|_| !subset.owns_secrets(table, row.number))
        {
            let value = row
                .value(column)?
                .filter(|value| !value.text.is_empty() && !subset.hides(table, row.number, column));
            if labels.contains(&column)
                && value
                    .as_ref()
                    .is_some_and(|own| !values::is_label(&own.text))
            {
                labels.remove(&column);
            }
            let finding = match value {
                Some(_) if is_secret[column] => Some(Finding::Column),
                Some(value) => settings.judge(row, column, &value.text)?,
                None => None,
            };
            if let Some(finding) = finding {
                let found = counts.entry(column).or_default();
                found.rows += 1;
                found.findings.insert(finding);
            }
        }
        Ok(())
    })?;
    counts.retain(|column, _| !is_in(&map.not_secret, *column) && !labels.contains(column));
    Ok(counts)
}
