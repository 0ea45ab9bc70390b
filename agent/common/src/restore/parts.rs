//! Warns about snapshots that contain only a part of a source, and keeps `--replace` from putting them in place of the whole.

use std::{collections::BTreeSet, ffi::OsStr, net::ToSocketAddrs, path::Path};

use connectors::{AllEngines, database::locate, open_database, plain, with_prefix};
use snapshot::{
    blocks::Blocks,
    catalog,
    contents::{self, ContentsError},
    import::PlannedSource,
    location,
    open::OpenSnapshot,
    target::Deletion,
};
use system::names;
use tables::database::Engines;

use super::Sequence;
use crate::{Error, Session, export::describe, omissions, plans_file, text::Printable};

/// Warns about each source of which the snapshot contains only a part, and about the consequences that the export noticed,
/// such as missing foreign keys.
pub(super) fn warn_of_parts(session: &Session, planned: &[PlannedSource<'_>]) -> Result<(), Error> {
    let is_subscriber = is_subscriber(session);
    for source in planned.iter().map(|part| part.source) {
        if let Some(rules) = describe(&source.selection) {
            let (name, rules) = (Printable(&source.name), Printable(&rules));
            let text = format!("the snapshot contains only a part of {name}: {rules}");
            // A subscriber expects only the share of its tenant.
            match source.tenant.is_some() {
                true if is_subscriber => session.note(text),
                _ => session.warn("partial-source", text)?,
            }
            // `warn_of_gaps` prints the others.
            let warnings = source.warnings.iter();
            for warning in warnings.filter(|warning| !warning.kind.is_about_data()) {
                session.warn("partial-source", Printable(warning))?;
            }
            let omitted = &source.omissions;
            for text in omissions::summarize(omitted.iter().filter(|one| !omissions::is_loss(one)))
            {
                session.note(text);
            }
        }
    }
    Ok(())
}

/// Fails if a deletion can include data that the export has left out. `allowed` are the values of `--allow-loss`.
pub(super) fn refuse_part_for_whole(
    session: &Session,
    blocks: &dyn Blocks,
    sequence: &Sequence<'_>,
    deletions: &[Deletion],
    allowed: &[String],
) -> Result<(), Error> {
    for part in &sequence.sources {
        let name = &part.source.name;
        let selection = &part.source.selection;
        // A database keeps the tables that are not selected, but a folder does not.
        let some_files =
            (part.partial && part.format.is_some()).then(|| "only some tables".to_owned());
        let Some(rules) = describe(selection).or(some_files) else {
            continue;
        };
        if deletions.is_empty() || allowed.contains(name) {
            continue;
        }

        let target = part.target.to_string_lossy();
        let loses_rest = if part.format.is_some() {
            is_source(session, &target)? || plain::has_whole_source(Path::new(&part.target))
        } else if part.placement().is_tree {
            // The files in a tenant's home, or beside its earlier database, are an earlier copy. That database has its own check.
            let has_database = deletions.iter().any(|one| !one.objects.is_empty());
            let is_own_copy =
                part.source.tenant.is_some() && (has_database || is_subscriber(session));
            let can_have_rest =
                (!selection.without.is_empty() && !is_own_copy) || is_source(session, &target)?;
            can_have_rest && has_other_files(session, blocks, sequence.snapshot, part, deletions)?
        } else {
            // A database in a directory has only its path.
            let address = with_prefix(&part.source.engine, &part.target);
            is_source(session, &address.to_string_lossy())?
                || has_other_rows(session, blocks, sequence.snapshot, part, &address)?
        };
        if loses_rest {
            let target = location::redact(&target);
            let message = format!(
                "cannot replace {target}: the snapshot has only a part of {name} ({rules}), and the rest would be deleted"
            );
            return Err(Error::failed(Printable(&message)).with_hint(Printable(&format!(
                "choose a whole snapshot from `souverain list`, or pass `--merge` or `--put-back`; \
                 `--allow-loss {name}` deletes the rest"
            ))));
        }
    }
    Ok(())
}

fn is_subscriber(session: &Session) -> bool {
    (session.home()).is_ok_and(|home| delivery::subscription::has_any(&home))
}

/// Returns true if this home exports the database or the directory, or a part of it.
fn is_source(session: &Session, target: &str) -> Result<bool, Error> {
    let Some(home) = session.open_home_if_any()? else {
        return Ok(false);
    };
    let identity = |url: &str| match locate(url) {
        Ok(database) => Some(database.identity),
        Err(_) => {
            let root = std::fs::canonicalize(url).ok()?;
            Some([b"tree\0", root.as_os_str().as_encoded_bytes()].concat())
        }
    };
    let Some(wanted) = identity(target) else {
        return Ok(false);
    };

    // A damaged file of plans must not stop a restore.
    let planned = plans_file::sources(home.path());
    let mut known = Vec::from_iter(planned.iter().filter_map(|source| identity(source)));
    known.extend(catalog::source_identities(
        &session.open_store_to_read("import")?,
    )?);

    // The identity of a part continues that of its source.
    let directory = wanted.strip_prefix(b"tree\0");
    let is_wanted = |known: &Vec<u8>| {
        let rest = known.strip_prefix(&wanted[..]);
        let path = known.split(|byte| *byte == 0).nth(1).map(names::path);
        let is_inside = directory
            .zip(path)
            .is_some_and(|(directory, path)| path.starts_with(names::path(directory)));
        is_inside
            || matches!(rest, Some([] | [0, ..]))
            || is_other_spelling(known, &wanted).unwrap_or(false)
    };
    Ok(known.iter().any(is_wanted))
}

/// Returns true if two identities name one database of one server, as with `localhost` and `127.0.0.1`.
fn is_other_spelling(known: &[u8], wanted: &[u8]) -> Option<bool> {
    let split = |identity: &[u8]| {
        let mut parts = str::from_utf8(identity).ok()?.split('\0');
        let (engine, (host, rest)) = (parts.next()?, parts.next()?.rsplit_once(':')?);
        Some((
            format!("{engine} {rest}"),
            host.trim_matches(['[', ']']).to_owned(),
        ))
    };
    // `None` stands for this machine.
    let addresses = |host: &str| -> Option<BTreeSet<_>> {
        let host = if host.starts_with('/') {
            "127.0.0.1"
        } else {
            host
        };
        let all = (host, 0)
            .to_socket_addrs()
            .ok()?
            .map(|address| address.ip());
        Some(all.map(|ip| (!ip.is_loopback()).then_some(ip)).collect())
    };
    let ((known_name, known_host), (name, host)) = (split(known)?, split(wanted)?);
    Some(known_name == name && !addresses(&known_host)?.is_disjoint(&addresses(&host)?))
}

/// Returns true if the target of a database has other tenants than the snapshot, or rows in a table that the export has left out.
fn has_other_rows(
    session: &Session,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    part: &PlannedSource<'_>,
    address: &OsStr,
) -> Result<bool, Error> {
    // A damaged database is what `--replace` is for.
    let (Ok(mut target), Some(stream)) = (open_database(address), part.streams.first()) else {
        return Ok(false);
    };
    let progress = &session.progress.uncounted();
    let source = stream.meta.source as usize;
    let mut stored = AllEngines.open_stored(blocks, snapshot, source, progress)?;
    Ok(owners::rest::is_in(&mut *target, &mut *stored, progress)?)
}

/// Returns true if the target of a file tree has files that the snapshot lacks.
fn has_other_files(
    session: &Session,
    blocks: &dyn Blocks,
    snapshot: &OpenSnapshot,
    part: &PlannedSource<'_>,
    deletions: &[Deletion],
) -> Result<bool, Error> {
    let target = location::redact(&part.target.to_string_lossy());
    let Some(deletion) = deletions.iter().find(|deletion| match &deletion.path {
        Some(path) => {
            std::fs::canonicalize(&part.target).is_ok_and(|own| own == *path)
                || *path == part.target
        }
        None => deletion.target == target,
    }) else {
        return Ok(false);
    };
    let Some(root) = &deletion.path else {
        return Ok(deletion.files > 0);
    };
    if !root.is_dir() {
        return Ok(false);
    }

    let mut known = 0;
    let progress = &session.progress.uncounted();
    for tree in contents::trees(std::slice::from_ref(part)) {
        contents::list_files(blocks, snapshot, &tree, None, progress, |name, _| {
            let found = root.join(names::path(name)).symlink_metadata();
            known += u64::from(found.is_ok_and(|found| !found.is_dir()));
            Ok::<(), ContentsError>(())
        })?;
    }
    Ok(deletion.files > known)
}
