//! Restores databases to a directory: `schema.sql`, and one workbook, or a file for each table and `datapackage.json`.

use std::collections::BTreeMap;
use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use protocol::manifest::{Engine, SnapshotMeta, SourceMeta, Stream, StreamKind, StreamMeta};
use snapshot::target::{
    Conclusion, Content, Deletion, Existing, ImportOptions, SpaceNeeded, StreamReport, TableFormat,
    Target, TargetError,
};
use tables::file_names::{PACKAGE, file_name, spare_file_name};

use super::{
    hashing::Hashing,
    package::{Package, Table},
    table::{Output, TableSource},
};
use crate::{files::restore::new_files::NewFiles, registry};

/// File with all SQL of the database except its rows.
const SCHEMA: &str = "schema.sql";

/// Directory to restore the tables of a source to.
#[derive(Debug)]
pub struct FolderTarget {
    path: PathBuf,
    engine: Engine,
    format: TableFormat,
    origin: SnapshotMeta,
    /// Files that a merge must not replace.
    protected_files: Vec<PathBuf>,
    import: Option<StartedImport>,
}

#[derive(Debug)]
struct StartedImport {
    files: NewFiles,
    source: TableSource,
    /// Name of the file that takes all tables, if the format is a workbook.
    workbook: Option<String>,
    package: Package,
    is_merge: bool,
    /// Names of the files of tables, as far as they were chosen.
    names: BTreeMap<String, String>,
}

impl StartedImport {
    /// Returns the name of the file for a table, or for the workbook of a source.
    fn name_for(&mut self, table: &str, format: TableFormat) -> String {
        let chosen = self.names.entry(table.to_owned()).or_insert_with(|| {
            let usual = Some(file_name(table, format)).filter(|name| self.files.accepts(name));
            usual.unwrap_or_else(|| spare_file_name(table, format))
        });
        chosen.clone()
    }

    fn renamed(&self, format: TableFormat) -> impl Iterator<Item = String> {
        let names = self.names.iter();
        let renamed = names.filter(move |(table, name)| **name != file_name(table, format));
        renamed.map(|(table, name)| {
            format!("{table} is in the file {name}: the file system cannot hold its usual name")
        })
    }
}

impl FolderTarget {
    /// Returns the target at `path`, which need not exist.
    #[must_use]
    pub fn open(path: &Path, origin: &SnapshotMeta, engine: &Engine, format: TableFormat) -> Self {
        Self {
            path: path.to_owned(),
            engine: engine.clone(),
            format,
            origin: SnapshotMeta {
                key: String::new(),
                ..origin.clone()
            },
            protected_files: Vec::new(),
            import: None,
        }
    }
}

impl Target for FolderTarget {
    fn protect_files(&mut self, files: &[PathBuf]) {
        self.protected_files.extend_from_slice(files);
    }

    fn check(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        TableSource::new(source, self.format, options)?;
        NewFiles::check(&self.path, options.existing)
    }

    fn space_needed(&self, streams: &[&Stream], _: ImportOptions) -> Option<SpaceNeeded> {
        let syntax = registry::of(&self.engine).ok()?.syntax()?;
        // Compression can make the tables almost any size.
        let is_compressed =
            |stream: &Stream| self.format.is_binary() && stream.meta.kind == StreamKind::Table;
        let sizes = streams.iter().filter(|stream| !is_compressed(stream)).map(
            |Stream { meta, .. }| match meta.rows {
                Some(_) => syntax.min_plain_size(meta),
                None => meta.bytes,
            },
        );
        Some(SpaceNeeded {
            path: self.path.clone(),
            bytes: sizes.fold(0, u64::saturating_add),
        })
    }

    fn deletion(
        &mut self,
        _: &[&Stream],
        _: ImportOptions,
    ) -> Result<Option<Deletion>, TargetError> {
        NewFiles::deletion(&self.path)
    }

    fn begin(&mut self, source: &SourceMeta, options: ImportOptions) -> Result<(), TargetError> {
        let mut described = source.clone();
        if options.partial {
            // Nothing else would keep the folder from replacing the whole database.
            described.selection.only.insert("some tables".to_owned());
        }

        let import = self.import.insert(StartedImport {
            source: TableSource::new(source, self.format, options)?,
            files: NewFiles::begin(&self.path, options.existing)?,
            workbook: None,
            package: Package::new(&self.origin, &described, self.format),
            is_merge: options.existing == Existing::Merge,
            names: BTreeMap::new(),
        });
        if self.format == TableFormat::Xlsx {
            import.workbook = Some(import.name_for(&source.name, self.format));
        }
        Ok(())
    }

    fn stream(
        &mut self,
        meta: &StreamMeta,
        content: &mut dyn Content,
    ) -> Result<StreamReport, TargetError> {
        let import = self.import.as_mut();
        let import =
            import.ok_or_else(|| TargetError::Unsuitable("the import has not begun".to_owned()))?;
        if meta.kind != StreamKind::Table {
            let file = import.files.append(SCHEMA)?;
            let (path, mut file) = (file.path.clone(), Hashing::new(file));
            let len = import.source.copy_schema(meta, content, &mut file, &path)?;
            import.package.add_sql(Some((meta, file.hash())), len);
            return Ok(StreamReport::default());
        }
        import.package.begin_table(&meta.name);
        let name = match &import.workbook {
            Some(workbook) => workbook.clone(),
            None => import.name_for(&meta.name, self.format),
        };
        let file = match &import.workbook {
            Some(workbook) => import.files.append(workbook)?,
            None if import.source.needs_again(meta) => import.files.rewrite(&name)?,
            None => import.files.create(&name)?,
        };
        let (path, mut file) = (file.path.clone(), Hashing::new(file));
        let (report, described) =
            import
                .source
                .write_rows(meta, content, (&mut file, Output::File), &path)?;
        let Some(written) = described else {
            return Ok(report);
        };
        let computed = written.table.row_columns().skip(meta.row_columns().count());
        let computed: Vec<String> = computed.map(|column| column.name.clone()).collect();
        let command = import.source.syntax.load_command(meta, &computed, &name);
        if let Some(command) = command.filter(|_| self.format == TableFormat::Csv) {
            let mut schema = import.files.append(SCHEMA)?;
            let written = schema.write_all(command.as_bytes());
            written.map_err(TargetError::unwritable(&schema.path))?;
            import.package.add_sql(None, command.len() as u64);
        }
        import.package.add_table(Table {
            meta: written.table,
            stored: meta.columns.clone(),
            computed,
            generated: written.left_out,
            file: name,
            rows: report.rows,
            fields: written.fields,
            forms: written.forms,
            hash: file.hash(),
            ignores_case: import.source.syntax.features().ignores_case,
        });
        Ok(report)
    }

    fn needs_again(&self, table: &StreamMeta) -> bool {
        self.import
            .as_ref()
            .is_some_and(|import| import.source.needs_again(table))
    }

    fn finish(&mut self) -> Result<Conclusion, TargetError> {
        let Some(import) = &mut self.import else {
            return Ok(Conclusion::default());
        };
        let mut conclusion = if let Some(workbook) = &import.workbook {
            let mut file = import.files.append(workbook)?;
            let path = file.path.clone();
            import.source.finish(&mut file, &path)?
        } else {
            let text = import.package.text(import.is_merge.then_some(&self.path));
            let mut file = import.files.create(PACKAGE)?;
            let written = file.write_all(text.as_bytes());
            written.map_err(TargetError::unwritable(&file.path))?;
            import.source.finish(&mut io::sink(), &self.path)?
        };
        conclusion.cautions.extend(import.renamed(self.format));
        Ok(conclusion)
    }

    fn commit(self: Box<Self>) -> Result<(), TargetError> {
        match self.import {
            Some(import) => import.files.commit(&self.protected_files),
            None => Err(TargetError::Unsuitable(
                "the import has not begun".to_owned(),
            )),
        }
    }
}

/// Returns the file of the table, in a folder that was written for a source with one table and no SQL.
#[must_use]
pub fn only_table(folder: &Path) -> Option<PathBuf> {
    let entries = fs::read_dir(folder).ok()?.flatten();
    let mut files = entries.filter(|entry| entry.file_name() != PACKAGE);
    let only = files.next()?;
    files.next().is_none().then(|| only.path())
}
