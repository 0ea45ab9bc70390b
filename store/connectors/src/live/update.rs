//! Order of the steps of an update.
//!
//! MySQL commits before and after each change of the schema. So all checks come first, the state announces each change,
//! and no such change comes between the first row and the stamp.

use super::{
    Delivery, LiveCopy, LiveError, Report, SchemaChange, Stamp, TableReport,
    merge::Merge,
    plan::{Depth, Plan, Planned},
    schema::{self, Step},
    state::{ColumnRecord, Record, State},
    strays,
    target::Target,
};
use crate::load::session::Mode;

pub(super) fn write(
    copy: &LiveCopy<'_>,
    new: Delivery<'_>,
    depth: Depth<'_>,
    stamp: &Stamp,
) -> Result<Report, LiveError> {
    let mut target = Target::open(copy.target, &copy.id(), Mode::Live)?;
    let mut state = State::read(&mut target, copy)?;
    let Plan {
        mut sources,
        tables,
        dropped,
        mut origins,
        mut losses,
        mut notes,
    } = Plan::new(copy, &mut target, &state, new, depth)?;
    notes.extend(strays::describe(&target.catalog, &state));
    for loss in &mut losses {
        loss.allowed = (copy.allows)(loss);
    }
    if losses.iter().any(|loss| !loss.allowed) {
        losses.retain(|loss| !loss.allowed);
        return Err(LiveError::Losses(losses));
    }
    let steps = checked_steps(&mut target, &state, &tables, &dropped)?;
    let reshapes = !dropped.is_empty() || steps.iter().any(|step| step.change().is_some());

    state.create(&mut target, copy)?;
    state.is_complete = false;
    for (planned, step) in tables.iter().zip(&steps) {
        let record = state.tables.entry(planned.name.clone()).or_default();
        sources[planned.source]
            .name()
            .clone_into(&mut record.source);
        step.announce(&planned.shape, record);
    }
    for (name, record) in &mut state.tables {
        if let Some(table) = origins.remove(name) {
            record.table = table;
        }
    }
    let mut views = Vec::new();
    if reshapes {
        views = target.dialect.working_views(&mut *target.session)?;
        state.claim(
            &mut target,
            &Vec::from_iter(tables.iter().map(|planned| &*planned.name)),
        )?;
        state.save(&mut target)?;
        for (planned, step) in tables.iter().zip(&steps) {
            step.apply(&mut target, planned, &state.tables[&planned.name])?;
        }
        target.refresh()?;
    }

    let mut report = Report {
        tables: Vec::new(),
        losses,
        notes,
    };
    for (planned, step) in tables.iter().zip(&steps) {
        let record = state.tables.entry(planned.name.clone()).or_default();
        // An interrupted run can have created the table.
        let is_new = record
            .columns
            .values()
            .all(|column| column.reported.is_none());
        let change = if is_new {
            Some(SchemaChange::Created)
        } else {
            step.change()
        };
        let rows = Merge::new(&mut target, planned, record)?.write(&mut sources[planned.source]);
        report.add(
            &planned.name,
            change,
            &rows.map_err(|error| error.in_table(&planned.name))?,
        );
        conclude(&target, planned, record);
    }
    state.stamp = Some(stamp.clone());
    if !target.session.has_transactional_ddl() {
        state.save(&mut target)?;
    }

    for name in &dropped {
        if target.catalog.own(name).is_some() {
            target.execute(&format!("DROP TABLE {}", target.table(name)))?;
            report.add(name, Some(SchemaChange::Dropped), &TableReport::default());
        }
        state.tables.remove(name);
    }
    for (name, record) in &state.tables {
        if let Some(found) = target.catalog.own(name).cloned() {
            schema::complete(&mut target, &found, record)?;
        }
    }
    check_views(&mut target, views, &report)?;
    state.is_complete = true;
    state.save(&mut target)?;
    target.session.commit()?;
    Ok(report)
}

/// Compares all tables. Writes only temporary ones.
pub(super) fn compare(copy: &LiveCopy<'_>, held: Delivery<'_>) -> Result<Report, LiveError> {
    let mut target = Target::open(copy.target, &copy.id(), Mode::Live)?;
    let state = State::read(&mut target, copy)?;
    let mut plan = Plan::new(copy, &mut target, &state, held, Depth::Everything)?;
    let mut report = Report {
        notes: strays::describe(&target.catalog, &state),
        ..Report::default()
    };
    for planned in &plan.tables {
        let change = Step::find(&target, &state, planned)?.change();
        let mut rows = TableReport::default();
        if change.is_none() {
            let merge = Merge::new(&mut target, planned, &state.tables[&planned.name])?;
            rows = merge
                .count(&mut plan.sources[planned.source])
                .map_err(|error| error.in_table(&planned.name))?;
        }
        report.add(&planned.name, change, &rows);
    }
    for name in plan
        .dropped
        .iter()
        .filter(|name| target.catalog.own(name).is_some())
    {
        report.add(name, Some(SchemaChange::Dropped), &TableReport::default());
    }
    Ok(report)
}

fn checked_steps<'a>(
    target: &mut Target,
    state: &State,
    tables: &'a [Planned],
    dropped: &[String],
) -> Result<Vec<Step<'a>>, LiveError> {
    let mut steps = Vec::new();
    for planned in tables {
        let step = Step::find(target, state, planned)?;
        step.check(target)?;
        steps.push(step);
    }
    for name in dropped {
        if let Some(found) = target.catalog.own(name).cloned() {
            schema::check_drop(target, &found, &state.tables[name])?;
        }
    }
    Ok(steps)
}

/// Records that a table has its columns and its rows.
fn conclude(target: &Target, planned: &Planned, record: &mut Record) {
    let found = target.catalog.own(&planned.name);
    record.columns.clear();
    for column in &planned.shape.columns {
        let reported = found.and_then(|found| found.column(&column.name));
        let types = ColumnRecord {
            written: Some(column.sql.clone()),
            reported: reported.map(|found| found.sql.clone()),
        };
        record.columns.insert(column.name.clone(), types);
    }
    record.digests = planned.digests.clone();
    record.key.clone_from(&planned.shape.key);
    record.indexes.clone_from(&planned.shape.indexes);
}

/// Fails if one of these views no longer works.
fn check_views(
    target: &mut Target,
    mut views: Vec<String>,
    report: &Report,
) -> Result<(), LiveError> {
    if views.is_empty() {
        return Ok(());
    }
    let working = target.dialect.working_views(&mut *target.session)?;
    views.retain(|view| !working.contains(view));
    let changed = report.tables.iter().filter(|table| {
        table
            .schema
            .is_some_and(|change| change != SchemaChange::Created)
    });
    let changed = Vec::from_iter(changed.map(|table| &*table.table)).join(", ");
    let objects = views.iter().map(|view| format!("view {view}")).collect();
    LiveError::unless_empty(objects, format!("change or drop table {changed}"))
}
