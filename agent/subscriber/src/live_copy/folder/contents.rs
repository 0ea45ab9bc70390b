//! Turns the trees and tables of a delivery into files.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufWriter, Write},
    sync::Arc,
};

use common::{
    Error, Session, hard_links,
    plain_files::{self, warn_of_cautions},
    text::Printable,
};
use connectors::{PLANNER, plain::TableTarget, tree::ArchivedFile};
use delivery::live_copy::inventory::{NAME_LEN_MAX, is_path};
use protocol::{
    manifest::{Stream, StreamKind},
    paths::PathKind,
};
use snapshot::{
    disk::substitutes::link_file,
    import::{self, PlannedSource, Selection},
    seeking::{SeekableIndex, SeekableSnapshot, SeekableStream},
    target::{ImportOptions, TableFormat},
};
use system::{OsError, names};
use tables::{file_names::file_name, schema::GeneratedColumn};

use super::{STAMP, change::Change, directory::digest, places::Places};

/// Number of bytes of a file that are copied at once.
const PART_LEN: u32 = 1 << 20;
/// Number of characters that stay of a name that is too long.
const SHORT_NAME_LEN: usize = 48;

/// Generated columns by the names of their source and their table.
type Generated = BTreeMap<String, BTreeMap<String, Vec<GeneratedColumn>>>;

pub(super) struct Contents<'a> {
    pub(super) session: &'a Session,
    pub(super) delivery: &'a Arc<SeekableSnapshot>,
    pub(super) format: TableFormat,
    pub(super) generated: Generated,
}

pub(super) fn find_generated(
    session: &Session,
    delivery: &SeekableSnapshot,
) -> Result<Generated, Error> {
    let SeekableSnapshot {
        blocks, snapshot, ..
    } = delivery;
    let mut found = Generated::new();
    for part in PLANNER.select(snapshot, &Selection::default())? {
        let tables = plain_files::find_generated(session, &**blocks, snapshot, &part)?;
        if !tables.is_empty() {
            found.insert(part.source.name.clone(), tables);
        }
    }
    Ok(found)
}

/// Returns the name of a table's file, or without a format that of a directory. Different names stay different.
pub(super) fn safe_name(name: &str, format: Option<TableFormat>) -> String {
    let whole = file_name(name, format.unwrap_or(TableFormat::Csv));
    let stem = whole.rsplit_once('.').map_or("", |(stem, _)| stem);
    let ending = format.map_or("", |_| &whole[stem.len()..]);
    // Each `%` of `file_name` has two digits, so it makes none of these names.
    if stem.is_empty() || stem == STAMP {
        format!("{stem}%{ending}")
    } else if whole.len() > NAME_LEN_MAX {
        format!(
            "{stem:.SHORT_NAME_LEN$}%-{:x}{ending}",
            digest(&blake3::hash(name.as_bytes()))
        )
    } else {
        format!("{stem}{ending}")
    }
}

impl Contents<'_> {
    /// Returns the number of the entries that a folder does not take.
    pub(super) fn add_to(
        &self,
        change: &mut Change<'_>,
        places: &mut Places,
    ) -> Result<u64, Error> {
        let mut left_out = 0;
        for part in PLANNER.select(&self.delivery.snapshot, &Selection::default())? {
            let of_kind = |kind| {
                part.streams
                    .iter()
                    .copied()
                    .filter(move |stream| stream.meta.kind == kind)
            };
            for tree in of_kind(StreamKind::Tree) {
                left_out += self.add_tree(change, places, &part.source.name, tree)?;
            }
            let tables = Vec::from_iter(of_kind(StreamKind::Table));
            if self.format != TableFormat::Xlsx {
                for table in tables {
                    self.add_tables(change, places, &part, &table.meta.name, &[table])?;
                }
            } else if !tables.is_empty() {
                self.add_tables(change, places, &part, &part.source.name, &tables)?;
            }
        }
        Ok(left_out)
    }

    /// Adds one file with some tables of a source.
    fn add_tables(
        &self,
        change: &mut Change<'_>,
        places: &mut Places,
        part: &PlannedSource<'_>,
        name: &str,
        tables: &[&Stream],
    ) -> Result<(), Error> {
        let SeekableSnapshot {
            blocks, snapshot, ..
        } = &**self.delivery;
        let path = format!(
            "{}/{}",
            safe_name(&part.source.name, None),
            safe_name(name, Some(self.format))
        );
        let described = Vec::from_iter(tables.iter().map(|table| snapshot.restored_meta(table)));
        let mut described = serde_json::to_vec(&described).expect("plain structures serialize");
        if let Some(generated) = self.generated.get(&part.source.name) {
            described.extend(serde_json::to_vec(generated).expect("plain structures serialize"));
        }
        let path = places.of(path.as_bytes());
        let shown = change.directory.show(&path);
        change.add(&path, digest(&blake3::hash(&described)), |file| {
            let selection = Selection {
                sources: vec![part.source.name.clone()],
                streams: tables.iter().map(|table| table.meta.name.clone()).collect(),
                ..Selection::default()
            };
            let planned = PLANNER.select(snapshot, &selection)?;
            let target = TableTarget::new(BufWriter::new(file), &shown, self.format);
            let progress = &self.session.progress.uncounted();
            for report in import::import(
                &**blocks,
                snapshot,
                &planned,
                vec![Box::new(target)],
                ImportOptions::default(),
                progress,
            )? {
                warn_of_cautions(self.session, &report.cautions);
            }
            Ok(())
        })
    }

    /// Adds the regular files of a tree. A link of the operator could show a reader any file of the tenant.
    fn add_tree(
        &self,
        change: &mut Change<'_>,
        places: &mut Places,
        source: &str,
        tree: &Stream,
    ) -> Result<u64, Error> {
        let index = SeekableIndex::open(self.delivery, tree)?;
        let archive = SeekableStream::new(self.delivery, &tree.meta.name, &tree.lists);
        let top = safe_name(source, None);
        let directory = change.directory;
        let mut left_out = 0;
        let mut example = None;
        let mut offset = 0;
        while let Some(found) = index.entry_at(offset)? {
            offset = found.range().end;
            if found.entry.kind == PathKind::Directory || index.is_erased(&found) {
                continue;
            }
            // The paths of an index begin with a dot.
            let path = [top.as_bytes(), &found.entry.path[1..]].concat();
            let found = hard_links::follow(&index, &archive, found)?;
            let entry = &found.entry;
            let is_link = entry.kind == PathKind::Symlink && !names::HAS_LINKS;
            let path = match entry.kind {
                PathKind::File => places.of(&path),
                _ if is_link => places.of_link(&path, &link_file(&path)),
                _ => path,
            };
            if is_link && is_path(&path) {
                let target = ArchivedFile::open(&archive, &found)?.link;
                change.add(&path, digest(&blake3::hash(&target)), |mut file| {
                    file.write_all(&target)
                        .map_err(directory.failure("write", &path))
                })?;
                continue;
            }
            let Some(hash) = entry
                .hash
                .filter(|_| entry.kind == PathKind::File && is_path(&path))
            else {
                left_out += 1;
                example.get_or_insert(path);
                continue;
            };
            // The hash does not cover the places of holes, which cannot move without a new time.
            let facts = [
                &hash[..],
                &entry.size.to_be_bytes(),
                &entry.seconds.to_be_bytes(),
                &entry.nanos.to_be_bytes(),
            ];
            change.add(
                &path,
                digest(&blake3::hash(&facts.concat())),
                |mut file: File| {
                    if directory.free_space().is_some_and(|free| free < entry.size) {
                        return Err(directory.failure("write", &path)(OsError::NO_SPACE));
                    }
                    let content = ArchivedFile::open(&archive, &found)?;
                    for start in (0..entry.size).step_by(PART_LEN as usize) {
                        self.session.stop_if_interrupted()?;
                        file.write_all(&content.read(start, PART_LEN)?)
                            .map_err(directory.failure("write", &path))?;
                    }
                    Ok(())
                },
            )?;
        }
        if let Some(path) = example {
            let text = format!(
                "links, special files and too long names that the live copy leaves out: {left_out}, such as {}",
                Printable(&String::from_utf8_lossy(&path))
            );
            self.session.warn("left-out", text)?;
        }
        Ok(left_out)
    }
}
