//! Decides which tables an update reads, and which names and shapes they get.
//!
//! Types can depend on all values of a column, but more values only ever widen a type. So if the added rows and a sample of the
//! others need exactly the types that the target has, all rows do. Only otherwise is the whole table surveyed.

use std::collections::{HashMap, HashSet};

use snapshot::{source::SourceError, target::TargetError};
use tables::{
    convert::{Blueprint, Table, layout::Layout, names::Names},
    database::Database,
    values::{LossKind, TypeKind},
};

use super::{
    Delivery, LiveCopy, LiveError, delta,
    lookup::Lookup,
    shape::{Draft, Shape},
    source::{Rows, Source},
    state::{Digests, State},
    target::Target,
};
use crate::{
    conversion::{Loss, unchecked},
    load::dialect::PREFIX,
    registry,
};

#[derive(Clone, Copy, Debug)]
pub(super) enum Depth<'a> {
    /// Skips the tables whose digests the target has. Can have the previous delivery.
    Changes(Option<Delivery<'a>>),
    Everything,
}

#[derive(Default)]
pub(super) struct Plan<'a> {
    pub(super) sources: Vec<Source<'a>>,
    /// Tables that can differ from the target.
    pub(super) tables: Vec<Planned>,
    /// Our tables that the delivery no longer has.
    pub(super) dropped: Vec<String>,
    /// Name in the source of each table, also of an unchanged one, by its name in the target.
    pub(super) origins: HashMap<String, String>,
    pub(super) losses: Vec<Loss>,
    pub(super) notes: Vec<String>,
}

pub(super) struct Planned {
    /// Index in [`Plan::sources`].
    pub(super) source: usize,
    /// Name in the target.
    pub(super) name: String,
    pub(super) table: Table,
    pub(super) shape: Shape,
    pub(super) digests: Digests,
    /// The source knows the added and the removed rows, and the shape stays.
    pub(super) has_delta: bool,
    surveyed: Rows,
}

struct Planner<'a, 'b> {
    target: &'b mut Target,
    state: &'b State,
    plan: Plan<'a>,
    /// Names in the state, by their folded form.
    recorded: HashMap<String, &'b String>,
    /// Folded names that tables have got so far.
    taken: HashSet<String>,
    sources: HashSet<&'a str>,
    skips: bool,
    memory: usize,
}

impl<'a> Plan<'a> {
    pub(super) fn new(
        copy: &LiveCopy<'_>,
        target: &mut Target,
        state: &State,
        new: Delivery<'a>,
        depth: Depth<'_>,
    ) -> Result<Self, LiveError> {
        let fold = target.catalog.fold;
        let sources = new.snapshot.manifest.sources.iter().enumerate();
        let sources =
            Vec::from_iter(sources.filter(|(_, source)| !registry::is_tree(&source.engine)));
        if sources.is_empty() {
            return Err(TargetError::Unsuitable(
                "the delivery has no tables for this database".into(),
            )
            .into());
        }
        let mut planner = Planner {
            target,
            state,
            plan: Self::default(),
            recorded: state.tables.keys().map(|name| (fold(name), name)).collect(),
            taken: HashSet::new(),
            sources: sources.iter().map(|(_, source)| &*source.name).collect(),
            skips: matches!(depth, Depth::Changes(_)),
            memory: delta::MEMORY,
        };
        for (index, meta) in sources {
            let old = match depth {
                Depth::Changes(Some(old)) => {
                    let index = old
                        .snapshot
                        .manifest
                        .sources
                        .iter()
                        .position(|other| other.name == meta.name);
                    index.and_then(|index| {
                        Source::open(old, index, planner.target, copy.progress).ok()
                    })
                }
                _ => None,
            };
            planner.add(
                Source::open(new, index, planner.target, copy.progress)?,
                old,
            )?;
        }
        let dropped = state
            .tables
            .keys()
            .filter(|name| !planner.taken.contains(&fold(name)));
        Ok(Self {
            dropped: dropped.cloned().collect(),
            ..planner.plan
        })
    }
}

impl<'a> Planner<'a, '_> {
    fn add(
        &mut self,
        mut source: Source<'a>,
        mut old: Option<Source<'_>>,
    ) -> Result<(), SourceError> {
        let declared = unchecked::read(&mut source, self.target.writer)?;
        let declarations = source.declaration_digests(&declared);
        let layout = Layout::new(self.target.dialect.layout(), &declared);
        let mut tables = Vec::new();
        for ((table, placed), declaration) in
            declared.tables.iter().zip(&layout.tables).zip(declarations)
        {
            let mut planned = Planned {
                source: self.plan.sources.len(),
                name: self.name(source.name(), &declared, table, &placed.name),
                table: Table::default(),
                shape: Shape::default(),
                digests: Digests {
                    declaration,
                    rows: source.rows_digest(table.parts.iter().map(|part| part.table)),
                    shape: String::new(),
                },
                has_delta: false,
                surveyed: Rows::All,
            };
            if let Some(record) = self.state.tables.get(&planned.name).filter(|_| self.skips)
                && record.digests.declaration == planned.digests.declaration
                && record.describes(self.target.catalog.own(&planned.name))
            {
                if record.digests.rows == planned.digests.rows {
                    planned.surveyed = Rows::None;
                } else if let Some(old) = &mut old
                    && source.diff(
                        table,
                        old,
                        Lookup {
                            target: self.target,
                            name: &planned.name,
                            record,
                        },
                        &mut self.memory,
                    )?
                {
                    planned.surveyed = Rows::Sample;
                }
                planned.has_delta = planned.surveyed != Rows::All;
            }
            tables.push(planned);
        }
        // Each round reads at least one more table as a whole.
        loop {
            let losses = self.survey(&mut source, &declared, &mut tables)?;
            let doubtful = self.doubtful(&source, &declared, &tables, &losses);
            if doubtful.is_empty() {
                self.plan.losses.extend(losses);
                break;
            }
            for at in doubtful {
                tables[at].surveyed = Rows::All;
            }
        }
        for mut planned in tables
            .into_iter()
            .filter(|planned| planned.surveyed != Rows::None)
        {
            planned.has_delta &= self.keeps_shape(&planned);
            if !self.keeps_shape(&planned) {
                self.note_names(&planned);
            }
            self.plan.tables.push(planned);
        }
        self.plan.sources.push(source);
        Ok(())
    }

    /// Returns the name of a table. A table keeps its name, because the tenant's views and queries use it.
    fn name(&mut self, source: &str, schema: &Blueprint, table: &Table, wanted: &str) -> String {
        let mut records = self.state.tables.iter();
        let known = records.find(|(_, one)| one.source == source && one.table == table.source_name);
        let name = match known {
            Some((name, _)) => name.clone(),
            None => self.new_name(source, schema, table, wanted),
        };
        self.taken.insert((self.target.catalog.fold)(&name));
        self.plan
            .origins
            .insert(name.clone(), table.source_name.clone());
        name
    }

    /// The name begins with that of the source if another table has the plain one.
    fn new_name(&self, source: &str, schema: &Blueprint, table: &Table, wanted: &str) -> String {
        let rules = self.target.dialect.layout().table_names();
        // Only a table with exactly that name can take the place of one that is gone.
        let is_reserved = |name: &str| {
            let Some(known) = self.recorded.get(&(rules.fold)(name)) else {
                return false;
            };
            let record = &self.state.tables[*known];
            let exists = schema
                .tables
                .iter()
                .any(|one| one.source_name == record.table);
            record.source == source && !record.table.is_empty() && (exists || name != table.name)
        };
        let owner =
            |name: &str| Some(&*self.state.tables[*self.recorded.get(&(rules.fold)(name))?].source);
        let is_free = |name: &str| {
            let folded = (rules.fold)(name);
            let is_of_other =
                owner(name).is_some_and(|other| other != source && self.sources.contains(other));
            !is_of_other
                && !is_reserved(name)
                && !self.taken.contains(&folded)
                && !folded.starts_with(PREFIX)
        };
        let mut long = format!("{source}.{wanted}");
        if (rules.fold)(&long).starts_with(PREFIX) {
            long.insert(0, '_');
        }
        let mut others = Names::new(rules, []);
        let mut name = others.invent(&long);
        if is_free(wanted) && (owner(wanted) == Some(source) || owner(&name) != Some(source)) {
            wanted.clone_into(&mut name);
        }
        while !is_free(&name) {
            name = others.invent(&long);
        }
        let known = self.recorded.get(&(rules.fold)(&name));
        known.map_or(name, |known| (*known).clone())
    }

    fn note_names(
        &mut self,
        Planned {
            name, table, shape, ..
        }: &Planned,
    ) {
        if *name != table.name && *name != table.source_name {
            self.plan.notes.push(format!(
                "table {} is named {name} in the target",
                table.source_name
            ));
        }
        for (old, new) in table
            .stored()
            .iter()
            .zip(&shape.columns)
            .filter(|(old, new)| old.name != new.name)
        {
            self.plan.notes.push(format!(
                "column {} of table {name} is named {} in the target",
                old.name, new.name
            ));
        }
    }

    /// Gives each table the shape that its chosen rows need.
    fn survey(
        &self,
        source: &mut Source<'_>,
        declared: &Blueprint,
        tables: &mut [Planned],
    ) -> Result<Vec<Loss>, SourceError> {
        // A parent shares the streams of its children, so the table that needs the most rows comes last.
        let mut shown: Vec<_> = declared.tables.iter().zip(&*tables).collect();
        shown.sort_by_key(|(_, planned)| planned.surveyed);
        for (table, planned) in shown {
            source.show(table, planned.surveyed);
        }
        let mut schema = declared.clone();
        let (written, losses) = unchecked::survey(
            source,
            &mut schema,
            self.target.connector,
            self.target.writer,
        )?;
        let layout = Layout::new(self.target.dialect.layout(), &schema);
        for (at, planned) in tables.iter_mut().enumerate() {
            let draft = Draft {
                table: &schema.tables[at],
                placed: &layout.tables[at],
                written: &written.tables[at],
                record: self.state.tables.get(&planned.name),
            };
            planned.shape = Shape::new(self.target, source, &draft);
            planned.digests.shape = planned.shape.digest();
            planned.table = draft.table.clone();
        }
        Ok(losses)
    }

    fn keeps_shape(&self, planned: &Planned) -> bool {
        let record = self.state.tables.get(&planned.name);
        record.is_some_and(|record| record.digests.shape == planned.digests.shape)
    }

    /// Returns the tables of which a survey has read too little.
    fn doubtful(
        &self,
        source: &Source<'_>,
        declared: &Blueprint,
        tables: &[Planned],
        losses: &[Loss],
    ) -> Vec<usize> {
        let has_sql = source.description().syntax.features().has_sql;
        let mut doubtful = Vec::new();
        for (at, planned) in tables
            .iter()
            .enumerate()
            .filter(|(_, planned)| planned.surveyed == Rows::Sample)
        {
            let table = &planned.table;
            let has_loss = losses
                .iter()
                .any(|loss| loss.table == table.source_name && loss.kind != LossKind::LeftOut);
            // Without a declared type, a column without values is text, which further values can narrow.
            let is_guess =
                table
                    .stored()
                    .iter()
                    .zip(&declared.tables[at].columns)
                    .any(|(found, declared)| {
                        found.kind == TypeKind::TEXT
                            && found.longest == 0
                            && (!has_sql || declared.kind == TypeKind::Mixed)
                    });
            if has_loss || is_guess || !self.keeps_shape(planned) {
                doubtful.push(at);
            }
        }
        // Both ends of a foreign key get one type, so a table can change with another.
        for [child, parent] in declared.referring_columns() {
            for ((at, column), (other, _)) in [(child, parent), (parent, child)] {
                let planned = &tables[at];
                if planned.surveyed == Rows::None
                    && tables[other].surveyed != Rows::None
                    && let Some(column) = planned.shape.columns.get(column)
                    && let Some(known) = self.state.tables[&planned.name].columns.get(&column.name)
                    && known.written.as_ref() != Some(&column.sql)
                {
                    doubtful.push(at);
                }
            }
        }
        doubtful
    }
}
