//! Gives each tenant a value that changes whenever the log of the database shows that its export may have changed.
//!
//! The values are random, and none returns. So an export from any later state with the same [`Basis`] stays current as long as
//! its value is the same.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::{Duration, Instant},
};

use snapshot::{progress::Progress, source::SourceError};
use tables::{
    database::{Database, Description, LineVisitor, Scan, feed::Feed},
    schema::Schema,
};

use super::{
    filter::{EVERYBODY, Filter},
    routes::{Routes, is_routed},
    walk::{Walk, unsuitable},
};
use crate::{
    PrivacyError,
    input::Input,
    large_objects::holds_large_object,
    sort::random_key,
    subset::{Request, columns::is_unique, settled::Settled},
    tenant::{BrokenKeys, EachTenant},
};

/// Age at which the filter is built again, without the keys of deleted and moved rows.
const FILTER_AGE_MAX: Duration = Duration::from_secs(86_400);
/// Number of new entries at which the same happens.
const FILTER_GROWTH_MAX: usize = 2_000_000;

/// Follows the changes of a database. After any error, it must be dropped.
pub struct Marks {
    feed: Box<dyn Feed>,
    each: EachTenant,
    schema: Schema,
    identities: Vec<Vec<usize>>,
    rules: Rules,
    filter: Filter,
    broken: BrokenKeys,
    /// Time and size of the filter when it was built.
    built: (Instant, usize),
    /// All ids so far. Their positions are the numbers of the tenants.
    ids: Vec<String>,
    values: HashMap<String, [u8; 32]>,
}

/// Server, schema and rules for which the values hold. The marks cannot see one of these that comes and goes between two states.
pub struct Basis {
    database: String,
    rules: blake3::Hash,
    /// Arguments of the rules, if rows can change them.
    arguments: Option<(Request, EachTenant, Vec<String>)>,
}

/// Decisions that hold for all tenants.
struct Rules {
    settled: Settled,
    basis: Arc<Basis>,
    request: blake3::Hash,
    /// Tables whose rows the decisions depend on.
    inputs: BTreeSet<usize>,
}

impl Marks {
    /// Reads the keys of all rows in the first state of a feed. Fails if the feed cannot show all changes that matter.
    pub fn new(
        mut feed: Box<dyn Feed>,
        request: &Request,
        each: &EachTenant,
        ids: &[String],
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let schema = Schema::read(feed.database().description())?;
        let identities =
            (0..schema.tables.len()).map(|table| feed.identity(table).unwrap_or_default().to_vec());
        let mut marks = Self {
            identities: identities.collect(),
            rules: Rules::read(&mut *feed, &schema, request, each, ids, progress)?,
            feed,
            each: each.clone(),
            schema,
            filter: Filter::new(),
            broken: BrokenKeys::default(),
            built: (Instant::now(), 0),
            ids: Vec::new(),
            values: HashMap::new(),
        };
        marks.add_ids(ids)?;
        marks.build_filter(progress)?;
        marks.feed.release()?;
        Ok(marks)
    }

    /// Renews the value of each tenant that a change concerns which was visible before the call. `ids` can have new tenants.
    pub fn advance(
        &mut self,
        request: &Request,
        ids: &[String],
        progress: &Progress,
    ) -> Result<(), PrivacyError> {
        let known = self.ids.len();
        self.add_ids(ids)?;
        let routes = Routes::new(&self.schema, &self.rules.settled, &self.identities);
        let mut walk = Walk::new(&routes, &mut self.filter);
        for (tenant, id) in (0..).zip(&self.ids).skip(known) {
            walk.add_tenant(tenant, id);
        }
        let mut are_rules_doubtful = self.rules.request != digest(request);
        let mut result = Ok(());
        self.feed.advance(&progress.stop, &mut |change| {
            are_rules_doubtful |= self.rules.inputs.contains(&change.table);
            if result.is_ok() {
                result = walk.add_change(change);
            }
        })?;
        result?;
        let mut marked = walk.close(
            &mut Input::new(Box::new(self.feed.database()), progress),
            &mut self.broken,
        )?;
        let mut is_outdated = self.built.0.elapsed() > FILTER_AGE_MAX
            || self.filter.len() > self.built.1 + FILTER_GROWTH_MAX;
        if are_rules_doubtful {
            let rules = Rules::read(
                &mut *self.feed,
                &self.schema,
                request,
                &self.each,
                &self.ids,
                progress,
            )?;
            if rules.basis.rules != self.rules.basis.rules {
                marked.insert(EVERYBODY);
                is_outdated = true;
            }
            self.rules = rules;
        }
        if is_outdated {
            self.build_filter(progress)?;
        }
        for (tenant, id) in (0..).zip(&self.ids) {
            if marked.contains(&tenant) || marked.contains(&EVERYBODY) {
                self.values.insert(id.clone(), *random_key()?);
            }
        }
        Ok(self.feed.release()?)
    }

    /// Returns the value of each id, or `None` if one was not passed before.
    #[must_use]
    pub fn values(&self, ids: &[String]) -> Option<Vec<[u8; 32]>> {
        ids.iter().map(|id| self.values.get(id).copied()).collect()
    }

    #[must_use]
    pub fn basis(&self) -> Arc<Basis> {
        self.rules.basis.clone()
    }

    /// Returns the tables that have had orphans since the filter was built. An inserted orphan was nobody's, and can be missed.
    #[must_use]
    pub fn broken_keys(&self) -> &BrokenKeys {
        &self.broken
    }

    fn add_ids(&mut self, ids: &[String]) -> Result<(), PrivacyError> {
        for id in ids {
            if !self.values.contains_key(id) {
                self.values.insert(id.clone(), *random_key()?);
                self.ids.push(id.clone());
            }
        }
        Ok(())
    }

    fn build_filter(&mut self, progress: &Progress) -> Result<(), PrivacyError> {
        self.filter = Filter::new();
        self.broken = BrokenKeys::default();
        let routes = Routes::new(&self.schema, &self.rules.settled, &self.identities);
        let mut walk = Walk::new(&routes, &mut self.filter);
        walk.want_all();
        for (tenant, id) in (0..).zip(&self.ids) {
            walk.add_tenant(tenant, id);
        }
        walk.close(
            &mut Input::new(Box::new(self.feed.database()), progress),
            &mut self.broken,
        )?;
        self.built = (Instant::now(), self.filter.len());
        Ok(())
    }
}

impl Basis {
    /// Returns true if the values can vouch for an export from this state.
    pub fn holds_for(
        &self,
        database: &mut dyn Database,
        progress: &Progress,
    ) -> Result<bool, PrivacyError> {
        if database.basis()? != self.database {
            return Ok(false);
        }
        let Some((request, each, ids)) = &self.arguments else {
            return Ok(true);
        };
        let schema = Schema::read(database.description())?;
        let (_, rules) = decide(
            database,
            &schema,
            request,
            each,
            ids,
            progress,
            &mut BTreeSet::new(),
        )?;
        Ok(rules == self.rules)
    }
}

impl Rules {
    fn read(
        feed: &mut dyn Feed,
        schema: &Schema,
        request: &Request,
        each: &EachTenant,
        ids: &[String],
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let has_large_objects = feed.database().description().has_large_objects;
        let mut inputs = BTreeSet::new();
        let (settled, rules) = decide(
            feed.database(),
            schema,
            request,
            each,
            ids,
            progress,
            &mut inputs,
        )?;
        if settled.scope.own_schema.is_some() {
            return Err(unsuitable("each tenant has a schema"));
        }
        for table in &schema.tables {
            let is_routed = is_routed(&settled, table.index);
            if (is_routed || inputs.contains(&table.index)) && feed.identity(table.index).is_none()
            {
                return Err(unsuitable(format!(
                    "the table {} is unlogged",
                    table.name()
                )));
            }
            if is_routed && has_large_objects && table.columns.iter().any(holds_large_object) {
                return Err(unsuitable(format!(
                    "the table {} can refer to large objects",
                    table.name()
                )));
            }
        }
        Ok(Self {
            basis: Arc::new(Basis {
                database: feed.database().basis()?,
                rules,
                arguments: (!inputs.is_empty())
                    .then(|| (request.clone(), each.clone(), ids.to_vec())),
            }),
            request: digest(request),
            settled,
            inputs,
        })
    }
}

/// Returns the rules with their digest. Adds the tables that they depend on to `tables`.
fn decide(
    database: &mut dyn Database,
    schema: &Schema,
    request: &Request,
    each: &EachTenant,
    ids: &[String],
    progress: &Progress,
    tables: &mut BTreeSet<usize>,
) -> Result<(Settled, blake3::Hash), PrivacyError> {
    let mut input = Input::new(Box::new(Observed { database, tables }), progress);
    let mut settled = each.settle(&mut input, schema, request, ids)?;
    let labels = labels(&mut input, schema, &settled)?;
    // Only the operator gets these.
    settled.scope.cautions.clear();
    let rules = digest(&(&settled, labels));
    Ok((settled, rules))
}

/// Returns the names of tenants that the schema has, each with its id. They tell whose a partition is.
fn labels(
    input: &mut Input<'_>,
    schema: &Schema,
    settled: &Settled,
) -> Result<BTreeSet<(String, Vec<u8>)>, PrivacyError> {
    let mut labels = BTreeSet::new();
    let Some((table, id)) = settled.labels.and(settled.scope.columns.key) else {
        return Ok(labels);
    };
    let description = input.database.description();
    let sql = [&*description.before, &*description.after].concat();
    let quoted: BTreeSet<&str> = sql.split('\'').collect();
    let table = &schema.tables[table];
    let is_label =
        |column: &usize| table.columns[*column].domain.is_text() && is_unique(table, &[*column]);
    for column in (0..table.columns.len()).filter(is_label) {
        input.rows(table, &[id, column], |row| {
            let label = row
                .value(column)?
                .filter(|label| label.text.split('\'').all(|part| quoted.contains(part)));
            labels.extend(label.map(|label| (label.text.into_owned(), row.field(id).to_vec())));
            Ok(())
        })?;
    }
    Ok(labels)
}

/// Hashes all fields of a value, also those that are added later. The result is never stored.
fn digest(value: &impl std::fmt::Debug) -> blake3::Hash {
    blake3::hash(format!("{value:?}").as_bytes())
}

/// Database that notes which tables are read.
struct Observed<'a> {
    database: &'a mut dyn Database,
    tables: &'a mut BTreeSet<usize>,
}

impl Database for Observed<'_> {
    fn description(&self) -> &Description {
        self.database.description()
    }

    fn read_rows(
        &mut self,
        scan: Scan<'_>,
        visit: &mut LineVisitor<'_>,
    ) -> Result<(), SourceError> {
        self.tables.insert(scan.table);
        self.database.read_rows(scan, visit)
    }
}
