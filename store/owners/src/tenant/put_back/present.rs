//! Reads and locks the rows that the tenant has in the live database.

use std::collections::{BTreeSet, HashMap, HashSet};

use snapshot::progress::Progress;
use tables::{
    database::{Record, Scan, Writer},
    schema::{Schema, Table},
};

use super::{
    credentials::{self, Credentials},
    frozen::Frozen,
    layout::{Converter, Group, Layout, Row, Rows},
    refusal,
    wanted::{Class, Mode, Origin, Wanted},
};
use crate::{
    PrivacyError,
    input::Input,
    map::Owner,
    subset::{ForeignRows, Request, paths::Path, settled::Settled},
    tenant::{
        division::spool::{BLOCK_LEN_MAX, Block, Spool},
        lookup,
    },
};

/// Maximum number of times to lock the rows that have appeared since the last time.
const LOCK_ROUNDS_MAX: usize = 8;

pub(super) const BUSY_HINT: &str =
    "suspend the tenant in the application, and run the command again";

/// State of the tenant.
#[derive(Default)]
pub(super) struct Present {
    /// Rows of the tenant alone, and those of no tenant that have the key of a wanted row.
    pub(super) own: Rows,
    pub(super) joint: Rows,
    /// Columns that a delivery would set to NULL, by the group and the position in `own`.
    pub(super) unlinked: HashMap<(usize, usize), Vec<usize>>,
    pub(super) saved: Option<Saved>,
}

/// Lines for the undo snapshot: the own rows, their parents, and the shared tables.
pub(super) struct Saved {
    pub(super) spool: Spool,
    /// `None` for a table that is withheld.
    pub(super) tables: Vec<Option<Vec<Block>>>,
}

pub(super) struct Reader {
    pub(super) layout: Layout,
    pub(super) request: Request,
    pub(super) settled: Settled,
    /// Keys of the wanted rows of each group that have only lost their parent if they now belong to no tenant.
    pub(super) claimed: Vec<HashSet<Record>>,
    /// Keys of the persons that a joining tenant only needs, although its memberships make them its own.
    pub(super) lent: Vec<HashSet<Record>>,
    pub(super) progress: Progress,
}

impl Reader {
    /// Compares the schemas. Excludes the tables whose rows the snapshot lacks.
    pub(super) fn new(
        database: &mut dyn Writer,
        wanted: &Wanted,
        credentials: Credentials,
        progress: &Progress,
    ) -> Result<Self, PrivacyError> {
        let engine = &database.description().source.engine;
        if *engine != wanted.engine {
            return Err(refusal(
                format!(
                    "the snapshot is of {}, and the database of {engine}",
                    wanted.engine
                ),
                "convert the snapshot into an empty database first, and export that one",
            ));
        }
        let schema = Schema::read(database.description())?;
        let mut request = Request {
            foreign_rows: ForeignRows::Tolerate,
            ..wanted.request.clone()
        };
        let withheld = Vec::from_iter(schema.user_tables().filter(|t| is_withheld(t, wanted)));
        (request.map.exclude).extend(withheld.iter().map(|table| table.own_name().to_owned()));
        let mut input = Input::new(Box::new(Frozen::new(database)?), progress);
        request = request.completed(&mut input, &schema)?.into_owned();
        if credentials == Credentials::Restore {
            credentials::release(&mut request.map, &schema)?;
        }
        let settled = Settled::new(&mut input, &schema, &request)?;
        let is_expected = |table: &Table| {
            let mut excluded = (wanted.request.map.exclude.iter()).flat_map(|n| schema.matching(n));
            let line = wanted.request.map.owner_of(&schema, table);
            table.is_shadow
                || line.is_some_and(|line| line.owner != Owner::Tenant)
                || settled.scope.is_of_other(table.index)
                || excluded.any(|other| other.index == table.index)
        };
        let missing = withheld.into_iter().filter(|table| !is_expected(table));
        let missing = Vec::from_iter(BTreeSet::from_iter(missing.map(Table::own_name))).join(", ");
        let unlinked = (settled.scope.unlinked.iter()).map(|&at| schema.tables[at].name());
        let unlinked = Vec::from_iter(BTreeSet::from_iter(unlinked)).join(", ");
        // The snapshot would seem to have no rows of the tenant there, and all would be deleted.
        let is_blind = |table: &&Table| {
            settled.paths[table.index].has_owners()
                && wanted
                    .schema
                    .named(table.own_name())
                    .iter()
                    .any(|stored| !wanted.subset.has_owners(stored.index))
        };
        let blind = Vec::from_iter(
            schema
                .user_tables()
                .filter(is_blind)
                .map(|table| table.name().to_owned()),
        );
        super::refuse_any(
            "the map finds no owner for these tables in the snapshot",
            &blind,
            "import the snapshot into an empty database, migrate it there, and use its export",
        )?;
        let mut layout = Layout::new(schema, &settled, wanted)?;
        if !unlinked.is_empty() {
            layout.warnings.push(format!(
                "nothing links these tables to a tenant, so they stay as they are: {unlinked}; name them with `--shared`, \
                 or declare their references in the map"
            ));
        }
        if !missing.is_empty()
            && wanted.mode == Mode::PutBack
            && matches!(wanted.origin, Origin::Whole | Origin::Part)
        {
            let text =
                format!("the snapshot lacks these tables, which stay as they are: {missing}");
            layout.warnings.push(text);
        }
        Ok(Self {
            lent: vec![HashSet::new(); layout.groups.len()],
            claimed: vec![HashSet::new(); layout.groups.len()],
            layout,
            request,
            settled,
            progress: progress.clone(),
        })
    }

    /// Reads the rows of the tenant. With `saves`, also keeps the lines for the undo snapshot.
    pub(super) fn read(
        &self,
        database: &mut dyn Writer,
        saves: bool,
    ) -> Result<Present, PrivacyError> {
        let (layout, schema) = (&self.layout, &self.layout.schema);
        let input = Input::new(Box::new(Frozen::new(database)?), &self.progress);
        let (mut input, subset) = lookup::select(input, schema, &self.request, lookup::SIZE_MIN)?;
        let mut present = Present {
            own: layout.no_rows(),
            joint: layout.no_rows(),
            ..Present::default()
        };
        let (spool, mut tables) = (Spool::new()?, vec![None; schema.tables.len()]);
        let is_needed = |t: &&Table| subset.has_owners(t.index) || (saves && subset.has_table(t));
        for table in schema.tables.iter().filter(is_needed) {
            let at = layout.group_of[table.index].expect("other tables are excluded");
            let (group, mut writer) = (&layout.groups[at], spool.writer(BLOCK_LEN_MAX));
            let mut converter = Converter::new(table, &group.columns)?;
            input.lines(Scan::all(table.index), |position, line| {
                let mut class = Class::of(&subset, table, position);
                if !self.lent[at].is_empty()
                    && self.lent[at].contains(&group.identity(&converter.record(line)?))
                {
                    // An undo must know that she was there before.
                    if saves {
                        writer.push(line)?;
                    }
                    return Ok(());
                }
                if class != Class::Other {
                    let (table_index, record) = (table.index, converter.record(line)?);
                    if class == Class::Loose && self.claimed[at].contains(&group.identity(&record))
                    {
                        class = Class::Own;
                    }
                    let row = Row {
                        table: table_index,
                        record,
                    };
                    let unlinked = subset.unlinked_columns(table, position).into_iter();
                    let unlinked = unlinked.filter_map(|c| group.position(&table.columns[c].name));
                    present.add(at, class, row, unlinked.collect());
                }
                let is_saved = match class {
                    Class::Own => true,
                    Class::Joint => false,
                    Class::Loose | Class::Other => subset.is_selected(table, position),
                };
                if saves && is_saved {
                    writer.push(line)?;
                }
                Ok(())
            })?;
            tables[table.index] = Some(writer.finish()?);
        }
        present.saved = saves.then_some(Saved { spool, tables });
        Ok(present)
    }

    /// Locks the rows of `present`, and reads again, until all rows are locked. Returns their state, which no other session
    /// can change.
    pub(super) fn lock(
        &self,
        database: &mut dyn Writer,
        mut present: Present,
    ) -> Result<Present, PrivacyError> {
        let groups = &self.layout.groups;
        let mut locked = vec![HashSet::<Record>::new(); groups.len()];
        // The row of the tenant comes first: foreign keys then keep new rows out.
        let mut order = Vec::from_iter(0..groups.len());
        order.sort_by_key(|&at| Some(at) != self.layout.tenants);
        for _ in 0..LOCK_ROUNDS_MAX {
            let keys =
                Vec::from_iter((0..groups.len()).map(|at| self.lookup_key(at, &present.own[at])));
            let mut batches = Vec::new();
            for &at in &order {
                let (group, rows) = (&groups[at], present.own[at].iter());
                let new = Vec::from_iter(
                    rows.filter(|row| locked[at].insert(group.identity(&row.record))),
                );
                for &table in &group.tables {
                    let rows = new.iter().filter(|row| row.table == table);
                    let rows = Vec::from_iter(rows.map(|row| &row.record[..]));
                    batches.extend(
                        (!rows.is_empty()).then_some((group.shape(table, &keys[at]), rows)),
                    );
                }
            }
            if batches.is_empty() && present.saved.is_some() {
                return Ok(present);
            }
            database.lock(&batches)?;
            drop(present);
            present = self.read(database, true)?;
        }
        Err(refusal(
            "cannot lock the rows of the tenant: other sessions keep adding rows",
            format!("the database is unchanged; {BUSY_HINT}"),
        ))
    }

    /// Returns the key of a group. Without one, returns the columns that an index may have, and that are not NULL in any row.
    pub(super) fn lookup_key(&self, at: usize, rows: &[Row]) -> Vec<usize> {
        let Group {
            key, tenant_column, ..
        } = &self.layout.groups[at];
        if !key.is_empty() {
            return key.clone();
        }
        let links = self.layout.links.iter();
        let links = links.filter(|link| link.child.group == at && link.path.is_none());
        let columns = links
            .flat_map(|link| &link.child.columns)
            .chain(tenant_column);
        let has_values = |column: &usize| {
            (rows.iter()).all(|row| self.layout.value(&row.record, *column).is_some())
        };
        Vec::from_iter(BTreeSet::from_iter(columns.copied().filter(has_values)))
    }

    /// Returns for each group if its rows can belong to several tenants. A delivery blanks their secrets.
    pub(super) fn may_be_joint(&self) -> Vec<bool> {
        let (settled, tables) = (&self.settled, &self.layout.schema.tables);
        let (by_child, mut is_joint) = (settled.map.by_child(), vec![false; tables.len()]);
        let decides = |table: &Table, is_joint: &[bool]| {
            let references = by_child[table.index]
                .iter()
                .map(|&at| &settled.map.references[at]);
            let owning = Vec::from_iter(references.filter(|reference| {
                settled.owns(reference) && settled.paths[reference.parents[0].table].has_owners()
            }));
            let is_named = match settled.paths[table.index] {
                Path::Column(column) => table.columns[column].domain.is_required,
                path => path == Path::Schema,
            };
            let can_join = owning.len() > 1 || owning.iter().any(|own| !own.is_constraint);
            !is_named && (can_join || owning.iter().any(|own| is_joint[own.parents[0].table]))
        };
        while let Some(table) =
            (tables.iter()).find(|t| !is_joint[t.index] && decides(t, &is_joint))
        {
            is_joint[table.index] = true;
        }
        for &table in &settled.scope.guests.tables {
            is_joint[table] = true;
        }
        Vec::from_iter((self.layout.groups.iter()).map(|group| is_joint[group.tables[0]]))
    }
}

impl Present {
    fn add(&mut self, group: usize, class: Class, row: Row, unlinked: Vec<usize>) {
        match class {
            Class::Own => {
                if !unlinked.is_empty() {
                    (self.unlinked).insert((group, self.own[group].len()), unlinked);
                }
                self.own[group].push(row);
            }
            Class::Joint => self.joint[group].push(row),
            Class::Loose | Class::Other => {}
        }
    }
}

/// Returns true if the snapshot says nothing about the rows of a live table.
fn is_withheld(table: &Table, wanted: &Wanted) -> bool {
    let has = |name| !wanted.schema.named(name).is_empty();
    // A partition that is newer than the snapshot, or that a delivery conceals, had no rows of the tenant.
    let was_empty = || {
        table.names.len() > 1
            && has(table.name())
            && wanted.origin != Origin::Part
            && !(wanted.schema.columns).contains_key(table.own_name())
    };
    table.is_shadow || !(has(table.own_name()) || was_empty())
}
