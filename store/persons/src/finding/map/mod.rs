//! The part of a map that describes personal data, and its meaning for one schema.

pub(crate) mod kept;
mod of_plan;
mod propose;
mod stored;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use jiff::{ToSpan, civil::Date};
use tables::schema::{Schema, Table};

pub use stored::{Classification, Decisions, MapUpdate, StoredMap, classification};

pub use owners::map::PersonalTable;
pub(crate) use owners::map::Treatment;
use owners::{
    PrivacyError, Problem,
    input::{Input, Row},
    map::{Map, OwnerLine, Reference, ResolvedMap, Role, has_values},
    model::Model,
    spelling::{DateStyle, WrittenDate},
};

/// Positions of tables, each with that of a column.
pub(crate) use owners::person_columns::{all_references, referring_columns};

type Columns = BTreeSet<(usize, usize)>;

/// End of the time for which rows are kept.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Retention {
    Until(Date),
    /// Some years after the date in a column.
    Years {
        years: u8,
        since: usize,
    },
}

impl Retention {
    /// Reads the order of days and months from all rows of a table.
    pub(crate) fn style(
        self,
        input: &mut Input<'_>,
        table: &Table,
    ) -> Result<DateStyle, PrivacyError> {
        let mut style = DateStyle::default();
        if let Self::Years { since, .. } = self
            && let domain = &table.columns[since].domain
            && (domain.is_text() || !domain.is_strict)
        {
            input.rows(table, &[since], |row| {
                if let Some(value) = row.value(since)? {
                    style.observe(&value.text, row.number + 1);
                }
                Ok(())
            })?;
        }
        Ok(style)
    }

    /// Returns the last day on which a row must be kept, or `None` if its date is malformed. With NULL, the time begins today.
    pub(crate) fn last_day(
        self,
        row: Row<'_>,
        style: &DateStyle,
        today: Date,
    ) -> Result<Option<Date>, PrivacyError> {
        let (years, since) = match self {
            Self::Until(date) => return Ok(Some(date)),
            Self::Years { years, since } => (years, since),
        };
        // A number could count seconds, milliseconds or days, and a wrong guess would delete the row too early.
        let iso = |text: &str| {
            text.get(..10)
                .filter(|date| date.contains('-'))?
                .parse()
                .ok()
        };
        let parse = |text: &str| {
            iso(text)
                .or_else(|| style.read(&WrittenDate::parse(text).filter(WrittenDate::has_century)?))
        };
        let start: Option<Date> = row
            .value(since)?
            .map_or(Some(today), |value| parse(&value.text));
        Ok(start.map(|start| start.saturating_add(i32::from(years).years())))
    }
}

/// A [`PersonalTable`] with the positions of its columns.
#[derive(Debug)]
pub(crate) struct TableRule {
    pub(crate) identifiers: Vec<usize>,
    pub(crate) via: Vec<usize>,
    pub(crate) about: Vec<usize>,
    /// Column that is NULL in the rows that belong to the person in `about`.
    pub(crate) personal_without: Option<usize>,
    /// References to all owners of a row. It is the person's if they lead only to her, or to such rows.
    pub(crate) personal_via: Vec<usize>,
    /// Values of the rows that are tenants, in a table whose other rows are persons.
    pub(crate) tenants_when: Vec<(usize, String)>,
    pub(crate) is_shared: bool,
    /// The identifiers are those of the person whose row it is.
    pub(crate) names_owner: bool,
    /// Column that is true, or has a date, if the identifier of its row is proven.
    pub(crate) verified: Option<usize>,
    pub(crate) provided: Vec<usize>,
    pub(crate) hidden: Vec<usize>,
    pub(crate) language: Option<usize>,
    pub(crate) descriptions: BTreeMap<usize, String>,
    /// `None` if an erasure leaves the rows of a shared table alone.
    pub(crate) treatment: Option<Treatment>,
    pub(crate) overwrite: Vec<usize>,
    pub(crate) replacements: BTreeMap<usize, String>,
    pub(crate) retention: Option<Retention>,
    pub(crate) declared: PersonalTable,
}

impl TableRule {
    /// Returns true for a tenant in a table of persons. It is nobody, even with the address of a person.
    pub(crate) fn is_tenant(&self, row: Row<'_>) -> Result<bool, PrivacyError> {
        Ok(self.has_tenants() && has_values(row, &self.tenants_when)?)
    }

    pub(crate) fn has_tenants(&self) -> bool {
        !self.tenants_when.is_empty()
    }

    /// Returns the columns through which a row without a tenant belongs to a person.
    pub(crate) fn leading_to_person(&self) -> &Vec<usize> {
        if self.personal_without.is_some() {
            &self.about
        } else {
            &self.via
        }
    }
}

/// A map whose names were found in a schema.
#[derive(Debug)]
pub(crate) struct SubjectMap {
    /// References from and to tables with personal data. Tables without any are excluded.
    pub(crate) links: ResolvedMap,
    /// Rule of each table, or `None` if it has no personal data or is not classified.
    pub(crate) rules: Vec<Option<TableRule>>,
    /// References of an older schema that can be a `via` under an earlier name.
    pub(crate) maybe_via: BTreeSet<usize>,
    /// Tables of an older schema that have the rule of another, by [`kept::lend_rules`].
    pub(crate) maybe_kept: BTreeSet<usize>,
}

impl SubjectMap {
    /// Ignores the rules of tables that do not exist, which an older schema can lack.
    pub(crate) fn resolve(map: &Map, schema: &Schema) -> Result<Self, PrivacyError> {
        let mut links = all_references(map, schema)?;
        let mut rules: Vec<Option<TableRule>> = schema.tables.iter().map(|_| None).collect();
        let referring = referring_columns(&links);
        let lines = map.owner_lines(schema);
        for (name, declared) in &map.personal {
            for table in schema.named(name) {
                let rule = resolve_rule(declared, table, &referring).map_err(|problem| {
                    let problem = problem.at(format_args!("[personal.{name}]"));
                    map.places.locate("personal", name, problem)
                });
                let when =
                    lines[table.index].map_or(&declared.tenants_when, |(_, line)| &line.when);
                rules[table.index] = Some(TableRule {
                    // An older schema can lack the column.
                    tenants_when: OwnerLine::condition(when, table).unwrap_or_default(),
                    ..rule?
                });
            }
        }
        let ends = |reference: &Reference| -> Vec<usize> {
            reference
                .parents
                .iter()
                .chain([&reference.child])
                .map(|key| key.table)
                .collect()
        };
        links.references.retain(|reference| {
            ends(reference)
                .into_iter()
                .any(|table| rules[table].is_some())
        });
        let linked: BTreeSet<usize> = links.references.iter().flat_map(ends).collect();
        for (table, role) in links.roles.iter_mut().enumerate() {
            if rules[table].is_none() && !linked.contains(&table) {
                *role = Role::Excluded;
            }
        }
        Ok(Self {
            links,
            rules,
            maybe_via: BTreeSet::new(),
            maybe_kept: BTreeSet::new(),
        })
    }

    /// Returns true if a row belongs to the person of the row that it refers to in this way.
    pub(crate) fn is_via(&self, reference: usize) -> bool {
        self.links.references[reference].is_owned && self.uses(reference, |rule| &rule.via)
    }

    /// Returns true if a row of somebody else is also about the person of the row that it refers to in this way.
    pub(crate) fn is_about(&self, reference: usize) -> bool {
        self.uses(reference, |rule| &rule.about)
    }

    /// Does the same as [`SubjectMap::is_via`] for a row without a tenant.
    pub(crate) fn leads_to_person(&self, reference: usize) -> bool {
        self.names_an_owner(reference)
            || (self.links.references[reference].is_owned
                && self.uses(reference, TableRule::leading_to_person))
    }

    /// Returns true for a reference in `personal-via`.
    pub(crate) fn names_an_owner(&self, reference: usize) -> bool {
        self.uses(reference, |rule| &rule.personal_via)
    }

    /// Returns true for a table with rows that persons only entered or worked on.
    pub(crate) fn has_records(&self, table: usize) -> bool {
        self.rules[table]
            .as_ref()
            .is_some_and(|rule| !rule.about.is_empty() && !rule.declared.has_links())
    }

    fn uses(&self, reference: usize, columns: impl Fn(&TableRule) -> &Vec<usize>) -> bool {
        let child = &self.links.references[reference].child;
        let rule = self.rules[child.table].as_ref();
        rule.is_some_and(|rule| {
            child
                .columns
                .iter()
                .any(|column| columns(rule).contains(column))
        })
    }
}

fn resolve_rule(
    rule: &PersonalTable,
    table: &Table,
    referring: &Columns,
) -> Result<TableRule, Problem> {
    check_rule(rule, table, referring)?;
    let columns = |names: &[String]| -> Result<Vec<usize>, Problem> {
        names.iter().map(|name| Ok(table.column(name)?)).collect()
    };
    let texts = |texts: &BTreeMap<String, String>| -> Result<BTreeMap<usize, String>, Problem> {
        texts
            .iter()
            .map(|(name, text)| Ok((table.column(name)?, text.clone())))
            .collect()
    };
    Ok(TableRule {
        identifiers: columns(&rule.identifiers)?,
        via: columns(&rule.via)?,
        about: columns(&rule.about)?,
        personal_without: rule
            .personal_without
            .as_ref()
            .map(|name| table.column(name))
            .transpose()?,
        personal_via: columns(&rule.personal_via)?,
        tenants_when: Vec::new(),
        is_shared: rule.shared,
        names_owner: rule.names_owner,
        verified: (rule.verified.iter().map(|name| table.column(name)).next()).transpose()?,
        provided: columns(&rule.provided)?,
        hidden: columns(&rule.hidden)?,
        language: rule
            .language
            .as_ref()
            .map(|name| table.column(name))
            .transpose()?,
        descriptions: texts(&rule.descriptions)?,
        treatment: rule.erase.or((!rule.shared).then_some(Treatment::Delete)),
        overwrite: columns(&rule.overwrite)?,
        replacements: texts(&rule.replacements)?,
        retention: retention(rule, table)?,
        declared: rule.clone(),
    })
}

fn check_rule(rule: &PersonalTable, table: &Table, referring: &Columns) -> Result<(), Problem> {
    if table.is_shadow {
        return Err(Problem::new(
            "cannot search the rows of a virtual table",
            "erase its rows in the application, and list it in `not-personal`",
        ));
    }
    for name in rule.via.iter().chain(&rule.about).chain(&rule.personal_via) {
        if !referring.contains(&(table.index, table.column(name)?)) {
            return Err(Problem::new(
                format!("the column {name} refers to no table"),
                "declare a [[reference]] from it: docs/map.md",
            ));
        }
    }
    if rule.personal_without.is_some() && (rule.about.is_empty() || rule.shared || rule.has_links())
    {
        return Err(Problem::new(
            "`personal-without` needs `about`, and neither `via`, `identifiers` nor `shared`",
            "name the reference to the person in `about`",
        ));
    }
    if rule.shared && rule.has_links() {
        return Err(Problem::new(
            "a shared table has neither `via` nor `identifiers`",
            "remove `shared` if each row belongs to one person",
        ));
    }
    if (rule.names_owner && (rule.via.is_empty() || rule.identifiers.is_empty()))
        || (rule.verified.is_some() && !rule.names_owner)
    {
        return Err(Problem::new(
            "`names-owner` or `verified` has no effect",
            "write `names-owner = true` beside `via` and `identifiers`",
        ));
    }
    if !rule.overwrite.is_empty() && rule.erase != Some(Treatment::Overwrite) {
        return Err(Problem::new(
            "`overwrite` has no effect",
            "add `erase = \"overwrite\"`",
        ));
    }
    Ok(())
}

fn retention(rule: &PersonalTable, table: &Table) -> Result<Option<Retention>, Problem> {
    let has_ground = rule
        .ground
        .as_ref()
        .is_some_and(|ground| !ground.trim().is_empty());
    match (
        rule.erase == Some(Treatment::Keep),
        has_ground,
        &rule.until,
        rule.years,
        &rule.since,
    ) {
        (false, false, None, None, None) => Ok(None),
        (true, true, Some(until), None, None) => match until.parse() {
            Ok(date) => Ok(Some(Retention::Until(date))),
            Err(_) => Err(Problem::new(
                format!("{until:?} is not a date"),
                "write a date such as \"2036-12-31\"",
            )),
        },
        (true, true, None, Some(years), Some(since)) => Ok(Some(Retention::Years {
            years,
            since: table.column(since)?,
        })),
        _ => Err(Problem::new(
            "kept rows need `erase = \"keep\"`, a legal ground and an end date",
            "write `ground`, and either `until = \"2036-12-31\"`, or `years = 10` with `since = \"COLUMN\"`",
        )),
    }
}

/// Removes the columns that a table does not have. Returns false if the rule can then find no row.
fn adapt_rule(rule: &mut PersonalTable, table: &Table, referring: &Columns) -> bool {
    let exists = |name: &String| table.column(name).is_ok();
    let refers = |name: &String| {
        table
            .column(name)
            .is_ok_and(|column| referring.contains(&(table.index, column)))
    };
    let had_links = rule.has_links();
    // Without one of its owners, the row of a tenant could seem to be personal.
    let had_owners = !rule.personal_via.is_empty();
    if !rule.personal_via.iter().all(refers) {
        rule.personal_via.clear();
    }
    for names in [
        &mut rule.identifiers,
        &mut rule.provided,
        &mut rule.hidden,
        &mut rule.overwrite,
    ] {
        names.retain(exists);
    }
    rule.via.retain(refers);
    rule.about.retain(refers);
    rule.personal_without
        .take_if(|name| !exists(name) || rule.about.is_empty());
    rule.replacements.retain(|name, _| exists(name));
    (
        rule.language,
        rule.descriptions,
        rule.names_owner,
        rule.verified,
    ) = Default::default();
    if rule.since.take_if(|since| !exists(since)).is_some() {
        (rule.years, rule.until) = (None, Some(Date::MAX.to_string()));
    }
    (rule.has_links() || !had_links) && !(had_owners && rule.has_persons())
}

/// Returns a map for an older schema of its database. Tables that are not among the `later_tables` get the proposed rules.
pub(crate) fn adapted(
    mut map: Map,
    schema: &Schema,
    later_tables: &[String],
) -> Result<Map, PrivacyError> {
    map.references
        .retain(|reference| reference.resolve(schema).is_ok());
    let referring = referring_columns(&all_references(&map, schema)?);
    let mut unusable = Vec::new();
    for (name, rule) in &mut map.personal {
        let tables = schema.named(name);
        if !tables
            .iter()
            .all(|table| adapt_rule(rule, table, &referring))
        {
            unusable.push(name.clone());
        }
    }
    let lost: BTreeMap<String, PersonalTable> = unusable
        .iter()
        .filter_map(|name| map.personal.remove_entry(name))
        .collect();
    let proposal = propose::propose(
        &map,
        schema,
        &Model::new(schema, &map)?,
        &BTreeMap::new(),
        propose::Records::OfUsers,
    )?;
    for (name, proposed) in proposal.personal {
        let (identifiers, via) = (proposed.identifiers.clone(), proposed.via.clone());
        let rule = match lost.get(&name) {
            // The operator's choice to keep or overwrite the rows still holds.
            Some(rule) => PersonalTable {
                identifiers,
                via,
                ..rule.clone()
            },
            None if later_tables.contains(&name) => continue,
            None => proposed,
        };
        map.personal.insert(name, rule);
    }
    let references = proposal.references.into_iter();
    map.references
        .extend(references.map(|(reference, _)| reference));
    Ok(map)
}

/// Returns the names of all tables, without those of partitions.
pub(crate) fn table_names(schema: &Schema) -> BTreeSet<&str> {
    schema.user_tables().map(Table::name).collect()
}

/// Returns the tables that are in none of `personal`, `not-personal` and `framework`.
pub(crate) fn unclassified(map: &Map, schema: &Schema) -> Vec<String> {
    let patterns = map.not_personal.iter().chain(&map.framework);
    let named: BTreeSet<usize> = (map.personal.keys().flat_map(|name| schema.named(name)))
        .chain(patterns.flat_map(|pattern| schema.matching(pattern)))
        .map(|table| table.index)
        .collect();
    let is_left = |table: &&Table| !named.contains(&table.index);
    let left: BTreeSet<&str> = schema
        .user_tables()
        .filter(is_left)
        .map(Table::name)
        .collect();
    left.into_iter().map(str::to_owned).collect()
}

/// Returns the number of references that use a column.
pub(crate) fn reference_count(references: &[Reference], table: &Table, column: usize) -> usize {
    let uses = |reference: &&Reference| {
        reference.child.table == table.index && reference.child.columns.contains(&column)
    };
    references.iter().filter(uses).count()
}
