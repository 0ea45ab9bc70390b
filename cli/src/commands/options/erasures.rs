//! Options that apply erasures again when a snapshot is restored.

use std::{fs::File, io::Read, path::Path};

use cid::Cid;
use privacy::subject::ErasureList;
use protocol::manifest::{Engine, Stream};
use snapshot::{
    blocks::Blocks,
    clock,
    home::Home,
    import::{self, PlannedSource, Selection},
    open::OpenSnapshot,
    source::Source,
    target::TargetError,
};

use crate::{
    context::Context,
    errors::CliError,
    input::{KeyOptions, Located, SnapshotInput},
};

#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct ErasureOptions {
    /// Leave out the persons in this list of erasures, in addition to those of the home (see `souverain subject erasures`); can be repeated
    #[arg(long = "erasures", value_name = "CID|FILE")]
    lists: Vec<SnapshotInput>,
    /// Also restore the rows of persons who were erased after the snapshot was made
    #[arg(long, conflicts_with = "lists")]
    ignore_erasures: bool,
}

/// The erasures that a restore applies.
#[derive(Debug)]
pub(crate) struct Erasures {
    /// `None` if neither the home nor the options have a list.
    list: Option<ErasureList>,
    keys: KeyOptions,
}

impl ErasureOptions {
    /// Reads the list of the home, and those of `--erasures`.
    pub(crate) fn load(&self, context: &Context, keys: &KeyOptions) -> Result<Erasures, CliError> {
        let mut list = match context.open_home_if_any()? {
            _ if self.ignore_erasures => {
                context.log_entry.add_detail("erasures", "ignored");
                Some(ErasureList::default())
            }
            Some(home) => ErasureList::of_home(&home)?,
            None => None,
        };
        for input in &self.lists {
            list.get_or_insert_default()
                .merge(read_list(context, input, keys)?);
        }
        Ok(Erasures {
            list,
            keys: keys.clone(),
        })
    }

    /// Returns the lists that are named by a full CID, which the home may have to fetch.
    pub(crate) fn roots(&self) -> impl Iterator<Item = Cid> {
        self.lists
            .iter()
            .filter_map(|input| match input.locate(|| Ok(None)) {
                Ok(Located::Snapshot(snapshot)) => snapshot.full_cid().ok(),
                _ => None,
            })
    }
}

impl Erasures {
    /// Returns the streams that [`Erasures::apply`] may read, whether they are restored or not.
    pub(crate) fn needed_streams<'s>(
        &self,
        snapshot: &'s OpenSnapshot,
        planned: &[PlannedSource<'_>],
    ) -> Vec<&'s Stream> {
        let mut sources = databases(planned);
        sources.retain(|&source| {
            self.list
                .as_ref()
                .is_some_and(|list| list.applies_to(snapshot, source))
        });
        let streams = snapshot.manifest.streams.iter();
        streams
            .filter(|stream| sources.contains(&(stream.meta.source as usize)))
            .collect()
    }

    /// Searches the planned databases for erased persons, so that no restore of `snapshot` writes their rows.
    pub(crate) fn apply(
        &self,
        context: &Context,
        blocks: &Blocks<'_>,
        snapshot: &OpenSnapshot,
        planned: &[PlannedSource<'_>],
    ) -> Result<(), CliError> {
        let sources = databases(planned);
        let Some(list) = &self.list else {
            // The home that made a snapshot would have the list.
            let node = context
                .open_home_if_any()?
                .map(|home| home.peer_id().to_string());
            if sources.is_empty() || node.as_ref() == Some(&snapshot.manifest.snapshot.node) {
                return Ok(());
            }
            return context.ui.warn(
                "no list of erasures: persons who were erased after this snapshot are restored too; pass `--erasures CID|FILE`",
            );
        };
        context.erase_again(list, blocks, snapshot, &sources, &self.keys).map_err(|error| {
            error.with_more_hints("`--ignore-erasures` restores without searching for erased persons, and brings them back")
        })
    }
}

/// Returns the time of the last erasure from each source of an export, in milliseconds.
pub(crate) fn last_erasures(
    context: &Context,
    home: Option<&Home>,
    sources: &[Box<dyn Source + '_>],
) -> Result<Vec<Option<i64>>, CliError> {
    match home.map(ErasureList::of_home).transpose() {
        Ok(list) => {
            let list = list.flatten().unwrap_or_default();
            Ok(sources
                .iter()
                .map(|source| list.last_erasure(&source.identity()))
                .collect())
        }
        // A damaged list must not stop the exports. Assume that somebody was just erased.
        Err(error) => {
            context.ui.warn(format!(
                "cannot read the erasures, so less data is reused: {}",
                CliError::from(error)
            ))?;
            Ok(vec![Some(clock::now().as_millisecond()); sources.len()])
        }
    }
}

/// Returns the indexes of the planned sources from which persons can be erased.
fn databases(planned: &[PlannedSource<'_>]) -> Vec<usize> {
    let is_database = |part: &&PlannedSource<'_>| {
        [Engine::POSTGRES, Engine::SQLITE].contains(&part.source.engine)
    };
    let first_streams = planned
        .iter()
        .filter(is_database)
        .filter_map(|part| part.streams.first());
    first_streams
        .map(|stream| stream.meta.source as usize)
        .collect()
}

/// Reads a list from a file, or from a snapshot or CAR file that contains only this file.
pub(crate) fn read_list(
    context: &Context,
    input: &SnapshotInput,
    keys: &KeyOptions,
) -> Result<ErasureList, CliError> {
    let bytes = match context.locate(input)? {
        Located::File(path) => read_unless_car(path)?,
        Located::Snapshot(_) => None,
    };
    let bytes = match bytes {
        Some(bytes) => bytes,
        None => context.with_blocks(input, "read erasures", |blocks, root| {
            read_only_file(
                context,
                blocks,
                &context.open_snapshot(blocks, &root, keys)?,
            )
        })?,
    };
    ErasureList::parse(&bytes).ok_or_else(not_a_list)
}

fn read_unless_car(path: &Path) -> Result<Option<Vec<u8>>, CliError> {
    if path.extension().is_some_and(|extension| extension == "car") {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(ErasureList::SIZE_MAX).read_to_end(&mut bytes));
    read.map_err(|cause| {
        CliError::cannot_read(path, &cause)
            .with_hint("`souverain subject erasures FILE` writes the list")
    })?;
    Ok(Some(bytes))
}

fn read_only_file(
    context: &Context,
    blocks: &Blocks<'_>,
    snapshot: &OpenSnapshot,
) -> Result<Vec<u8>, CliError> {
    let planned = import::select(snapshot, &Selection::default())?;
    let tree = match &planned[..] {
        [part] if part.source.engine == Engine::TREE => part.streams.first(),
        _ => None,
    };
    let tree = *tree
        .filter(|tree| tree.meta.bytes <= ErasureList::SIZE_MAX)
        .ok_or_else(not_a_list)?;
    let mut bytes = Vec::new();
    let mut append = |part: &[u8]| -> Result<(), TargetError> {
        bytes.extend_from_slice(part);
        Ok(())
    };
    import::read(
        blocks,
        snapshot,
        tree.into(),
        &context.progress.uncounted(),
        |content| connectors::files::restore::read_file(&tree.meta, content, &mut append),
    )?;
    Ok(bytes)
}

fn not_a_list() -> CliError {
    CliError::unverified("the list of erasures is damaged, or is no such list")
        .with_hint("`souverain subject erasures FILE` writes the list; a snapshot of it must contain nothing else")
}
