//! Describes what an export would contain, and writes nothing.

use common::{
    Error, Session,
    export::{self, Event, ExportReport, Options},
};
use serde::Serialize;

use crate::run::{
    self,
    deliver::{self, Outcome},
};

/// Contents of a snapshot, or of the deliveries to all tenants, that an export would make now.
#[derive(Clone, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Preview {
    /// Size of the data, or `None` for deliveries.
    pub bytes: Option<u64>,
    pub rows: u64,
    /// Encrypted bytes that the export would add.
    pub bytes_written: u64,
    pub tables: Vec<Table>,
    pub files: Vec<Tree>,
    /// Number of files and directories.
    pub file_count: u64,
    /// Number of tables, files and directories that would be missing or incomplete. Warnings name them.
    pub left_out: u64,
    /// Patterns of the files and tables that the options leave out.
    pub excluded: Vec<String>,
    /// Only with `each-tenant`.
    pub tenants: Option<Vec<Tenant>>,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Table {
    pub name: String,
    /// `None` for deliveries, like `bytes`.
    pub rows: Option<u64>,
    pub bytes: Option<u64>,
    /// Rows that each tenant gets: `own`, `shared`, `needed` or `withheld`. Only for deliveries.
    pub share: Option<&'static str>,
}

/// File or directory among the sources.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Tree {
    pub name: String,
    pub bytes: u64,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Tenant {
    pub tenant: String,
    pub outcome: Outcome,
    pub rows: u64,
    pub error: Option<String>,
}

/// Reads the sources as a dry run does. The failure of a single tenant is a part of the result, and no error.
pub fn run(session: &Session, options: &Options) -> Result<Preview, Error> {
    let mut options = options.clone();
    options.dry_run = true;
    options.tenant.is_of_plan = true;
    let mut preview = match options.tenant.each_tenant {
        Some(_) => of_deliveries(session, &options)?,
        None => of_snapshot(export::run(session, &options, &mut |_: Event<'_>| Ok(()))?),
    };
    let tables = options.selection.exclude_tables.iter();
    preview.excluded = options.selection.exclude.clone();
    (preview.excluded).extend(tables.map(|pattern| pattern.text().to_owned()));
    Ok(preview)
}

fn of_snapshot(report: ExportReport) -> Preview {
    let (tables, trees): (Vec<_>, _) =
        (report.contents.into_iter()).partition(|stream| stream.rows.is_some());
    let file_count = report.coverage.items.saturating_sub(tables.len() as u64);
    let tables = tables.into_iter().map(|stream| Table {
        name: stream.name,
        rows: stream.rows,
        bytes: Some(stream.bytes),
        share: None,
    });
    let files = trees.into_iter().map(|stream| Tree {
        name: stream.name,
        bytes: stream.bytes,
    });
    Preview {
        bytes: Some(report.bytes),
        rows: report.rows,
        bytes_written: report.bytes_written,
        tables: tables.collect(),
        files: files.collect(),
        file_count,
        left_out: report.coverage.left_out,
        ..Preview::default()
    }
}

fn of_deliveries(session: &Session, options: &Options) -> Result<Preview, Error> {
    options.check()?;
    let tables = options.exportable_tables(session, &session.open_home()?)?;
    let tables = tables.into_iter().map(|table| Table {
        name: table.name,
        rows: None,
        bytes: None,
        share: Some(table.rows),
    });
    let mut preview = Preview {
        tables: tables.collect(),
        ..Preview::default()
    };
    let (mut tenants, mut is_complete) = (Vec::new(), false);
    let delivered = deliver::export(session, options, &mut |event| {
        match event {
            run::Event::Tenant(report) => {
                preview.rows += report.rows;
                preview.bytes_written += report.bytes_written;
                tenants.push(Tenant {
                    tenant: report.tenant.clone(),
                    outcome: report.outcome,
                    rows: report.rows,
                    error: report.error.clone(),
                });
            }
            run::Event::Tenants(_) => is_complete = true,
            _ => {}
        }
        Ok(())
    });
    if !is_complete {
        delivered?;
    }
    // Failures come first, because a reader may get only the start of a long list.
    tenants.sort_by_cached_key(|one| (one.error.is_none(), one.tenant.clone()));
    preview.tenants = Some(tenants);
    Ok(preview)
}
