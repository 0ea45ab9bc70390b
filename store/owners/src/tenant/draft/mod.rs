//! Proposes the owners and the links of a map.
//!
//! ```text
//! references by keys, names and values -> tables of tenants -> other tables -> links and columns -> rehearsal -> text
//! ```
//!
//! Each doubt becomes a question, whose default gives a tenant less. The lines of a given map stay.

mod columns;
mod edges;
mod labels;
mod links;
mod numbers;
mod others;
mod parts;
mod rehearsal;
mod tenant_columns;
mod tenants;
mod text;
mod ways;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use snapshot::progress::Progress;
use tables::{
    database::Database,
    schema::{Schema, Table},
};

use self::{edges::Edges, labels::Labels, tenants::Tenants, text::Proposal};
use crate::{
    PrivacyError,
    input::Input,
    map::{Map, Owner, OwnerLine, ResolvedMap, Role},
    model::{Model, SecretKind, TableKind, names::short_name, purposes},
    subset::Request,
    toml_file::read_file,
};

/// Last words in the names of tables with persons who log in.
const ACCOUNTS: &[&str] = &[
    "user",
    "admin",
    "login",
    "identity",
    "utilisateur",
    "benutzer",
    "usuario",
];

/// Proposed map.
#[derive(Debug)]
pub struct MapDraft {
    pub text: String,
    /// Reasons why an export with this map would stop, or lack rows.
    pub cautions: Vec<String>,
}

/// Completes the map of a request, which need not name a tenant. `file` is the file of that map, and `folders` hold uploads.
pub fn draft(
    database: Box<dyn Database + '_>,
    mut request: Request,
    file: Option<&Path>,
    folders: &[PathBuf],
    progress: &Progress,
) -> Result<MapDraft, PrivacyError> {
    let schema = Schema::read(database.description())?;
    let mut input = Input::new(database, progress);
    let given = file.map(read_file).transpose()?.unwrap_or_default();
    request.map.is_lenient = true;
    let given = super::decisions::propose(&mut input, &schema, &mut request, &given)?;
    let model = Model::read(&mut input, &schema, &request.map)?;
    let mut base = request.map.resolve(&schema)?;
    let tenants = Tenants::find(&mut input, &schema, &model, &mut base, &mut request)?;
    let edges = Edges::read(&mut input, &schema, &model, &request.map, &base, &tenants)?;
    let mut drafter = Drafter::new(&schema, &model, &request.map, base, tenants, edges);
    drafter.find_ways();
    drafter.find_numbers();
    drafter.find_ways();
    drafter.decide_others();
    drafter.explain_missing();
    drafter.write_links();
    drafter.hold_back();
    drafter.hold_behind_exclusions()?;
    drafter.ask_of_guesses();
    drafter.choose_columns(&mut input)?;
    let owned = Vec::from_iter(
        drafter
            .tables
            .iter()
            .map(|table| table.index)
            .filter(|&at| drafter.is_owned(at)),
    );
    drafter.proposal.uploads =
        super::files::propose(&mut input, &schema, &owned, drafter.tenants.key, folders)?;
    let cautions = drafter.rehearse(&mut input, &request, &given)?;
    Ok(MapDraft {
        text: drafter.to_toml(&given),
        cautions,
    })
}

/// State of a draft. A table is its first partition.
struct Drafter<'a> {
    schema: &'a Schema,
    model: &'a Model<'a>,
    given: &'a Map,
    /// Foreign keys, and the references and roles of the given map.
    base: ResolvedMap,
    tenants: Tenants,
    edges: Edges,
    /// Tables that were read, with parents before their children as far as possible.
    tables: Vec<&'a Table>,
    lines: BTreeMap<usize, OwnerLine>,
    /// Tables on which the given map, or the schema of the tenant, has decided.
    settled: BTreeSet<usize>,
    /// Tables with a way to a tenant that stay behind by default, each with its owner and the reason.
    held: BTreeMap<usize, (Owner, String)>,
    /// Tables of persons who log in.
    accounts: BTreeSet<usize>,
    labels: Labels,
    proposal: Proposal,
}

impl<'a> Drafter<'a> {
    fn new(
        schema: &'a Schema,
        model: &'a Model<'a>,
        given: &'a Map,
        base: ResolvedMap,
        tenants: Tenants,
        edges: Edges,
    ) -> Self {
        let read = model
            .tables()
            .filter(|table| base.roles[table.index] != Role::Excluded);
        let tables = Vec::from_iter(
            edges
                .parents_first(read.map(|table| table.index))
                .into_iter()
                .map(|at| &schema.tables[at]),
        );
        let mut lines = BTreeMap::new();
        let given_lines = given.owner_lines(schema);
        for table in model.tables() {
            let at = table.index;
            let fits = |line: &&OwnerLine| {
                line.column
                    .iter()
                    .chain(&line.via)
                    .all(|name| table.has_column(name))
                    && line
                        .part_of
                        .iter()
                        .chain(&line.members)
                        .all(|name| schema.find_column(name).is_ok())
            };
            let line = match base.roles[at] {
                Role::Excluded => Some(Owner::Operator.into()),
                Role::Shared => Some(Owner::Everybody.into()),
                Role::Ordinary => given_lines[at].map(|(_, line)| line).filter(fits).cloned(),
            };
            let is_in_schema = tenants.scope.is_own(at) && !tenants.is_transient[at];
            lines.extend(
                line.or(is_in_schema.then(OwnerLine::default))
                    .map(|line| (at, line)),
            );
        }
        let logs_in = |table: &Table| {
            let is_password = |column| {
                model
                    .secret(table, column)
                    .is_some_and(|kind| kind.value == SecretKind::Password)
            };
            model.is(table, TableKind::Persons)
                && (purposes::ends_with(short_name(table), ACCOUNTS)
                    || (0..table.columns.len()).any(is_password))
        };
        let mut accounts = BTreeSet::new();
        for table in tables
            .iter()
            .filter(|table| logs_in(table) && !tenants.are_in(table.index))
        {
            if !edges
                .from(table.index)
                .any(|edge| edge.is_required && !edge.is_actor && accounts.contains(&edge.parent))
            {
                accounts.insert(table.index);
            }
        }
        Self {
            schema,
            model,
            given,
            base,
            tenants,
            edges,
            tables,
            settled: lines.keys().copied().collect(),
            lines,
            held: BTreeMap::new(),
            accounts,
            labels: Labels::default(),
            proposal: Proposal::default(),
        }
    }

    fn owner(&self, table: usize) -> Option<Owner> {
        self.lines.get(&table).map(|line| line.owner)
    }

    /// Returns true for a table with rows of tenants.
    fn is_owned(&self, table: usize) -> bool {
        self.owner(table) == Some(Owner::Tenant)
    }

    /// Returns the tables on which the draft decides.
    fn open_tables(&self) -> Vec<&'a Table> {
        self.tables
            .iter()
            .copied()
            .filter(|table| !self.settled.contains(&table.index))
            .collect()
    }

    fn has_secrets(&self, table: &Table) -> bool {
        (0..table.columns.len()).any(|column| self.model.secret(table, column).is_some())
    }
}
