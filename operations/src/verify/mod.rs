//! `souverain verify`: checks a snapshot, or any other file that this program wrote.

mod audit_results;
mod file_kind;
pub(super) mod repair;
mod statement;

use std::{collections::HashSet, path::Path};

use cid::Cid;
use operations::{
    Error,
    input::{KeyOptions, Located, Percentage, SnapshotInput},
    text::{Printable, Size},
};
use serde::Serialize;
use snapshot::{
    blocks::{Blocks, folder::SnapshotFolder},
    catalog,
    verify::{self, BlockReport, ContentReport, Sample},
};
use tlog::LogFolder;

use self::{file_kind::FileKind, statement::verify_statement};
use super::{
    forget::snapshots,
    history::{self, Verified},
    log::{
        fork,
        verify::{Requirements, verify_folder, verify_path},
    },
};
use crate::context::Context;

/// Verify a snapshot, or any other file that this program wrote
///
/// Without an identity of a recipient (or with --keyless), this checks the encrypted blocks of a snapshot: each matches its CID,
/// none is missing, none is unknown. With one, it also checks the content and number of rows of each stream. It reports
/// damage by stream and segment, and the exit code is then 3. Logs, and the proofs, bundles, archives and checkpoints made
/// from them, are checked as by `souverain log verify`, and fork proofs as by `souverain log fork`. For the statement of a
/// migration, it checks the signature, and that source and target have the same data. For the OSCAL results of an audit, it checks
/// the signature in FILE.dsse.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Snapshot (see `souverain list`), a CAR file, or a folder of `souverain get`; or another file
    #[arg(value_name = "CID|FILE|DIR", required_unless_present = "all")]
    input: Option<SnapshotInput>,
    /// Verify all snapshots in this home; segments that several of them contain are read once
    #[arg(long, conflicts_with = "input")]
    all: bool,
    /// Verify only the encrypted blocks, without a key
    #[arg(long, conflicts_with_all = ["identities", "passphrase_file"])]
    keyless: bool,
    /// Verify only a random share of the segments, such as 5%
    #[arg(long, value_name = "PERCENT")]
    sample: Option<Percentage>,
    /// Fetch damaged and missing blocks from holders, and verify again; with --all, also for copies held for peers
    #[arg(long, conflicts_with = "sample")]
    repair: bool,
    #[command(flatten)]
    keys: KeyOptions,
}

const REPAIR: &str = "`souverain verify --all --repair` repairs this home from its holders, and `souverain car import` from an undamaged copy; \
     to restore everything that is undamaged, use `souverain import … --skip-damaged`";

#[derive(Serialize)]
struct JsonVerified {
    cid: String,
    ok: bool,
    keyless: bool,
    sample: Option<f64>,
    blocks: u64,
    bytes: u64,
    segments: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    opened: Option<JsonDecrypted>,
    damaged: usize,
}

#[derive(Serialize)]
struct JsonDecrypted {
    segments: u64,
    bytes: u64,
    rows: u64,
}

/// Damage or contradiction, as printed by `--json`.
#[derive(Serialize)]
struct JsonProblem<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    stream: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    segment: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    path: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cid: Option<String>,
    reason: &'a str,
}

impl Args {
    pub(crate) fn run(self, context: &Context) -> Result<(), Error> {
        match self.repair {
            true => self.verify_and_repair(context),
            false => self.verify(context),
        }
    }

    fn verify(&self, context: &Context) -> Result<(), Error> {
        let Some(input) = &self.input else {
            return self.verify_all(context);
        };
        match context.locate(input)? {
            Located::File(path) if path.exists() => self.verify_path(context, input, path),
            _ => self.verify_blocks(context, input),
        }
    }

    /// Checks all snapshots in the home, and continues after damaged ones.
    fn verify_all(&self, context: &Context) -> Result<(), Error> {
        let mut sample = self.sample(context);
        let store = context.open_store_to_read("verify")?;
        let (mut damaged, mut verified, mut partial) = (Vec::new(), Vec::new(), 0);
        for (root, _) in catalog::snapshots(&store)? {
            let _held = store.hold(&root);
            // Another command may have just forgotten it.
            let Some(record) = catalog::snapshot(&store, &root)? else {
                continue;
            };
            let result = match record.is_partial {
                true => {
                    partial += 1;
                    self.verify_partial(context, &store, root, &sample, &mut damaged)
                }
                false => self.verify_snapshot(context, &store, root, &mut sample, &mut damaged),
            };
            let is_damaged = result.as_ref().is_err_and(Error::is_unverified);
            if !is_damaged {
                result?;
            }
            verified.push(Verified {
                root,
                is_damaged,
                is_complete: self.is_complete(),
                is_sample: self.sample.is_some(),
            });
        }
        drop(store);
        if !damaged.is_empty() {
            record_damage(context, &damaged)?;
        }
        history::record_verifications(context, &verified);
        if partial > 0 {
            let partial = snapshots(partial);
            context.ui.warn(format!(
                "only the encrypted blocks that are in this home were verified of {partial}, because only some streams were pulled"
            ))?;
        }
        let total = verified.len();
        let damaged = verified.iter().filter(|result| result.is_damaged);
        match damaged.count() {
            0 => {
                context.note(format!("verified {}", snapshots(total)));
                Ok(())
            }
            count => Err(
                Error::unverified(format!("{count} of {total} snapshots are damaged"))
                    .with_hint(REPAIR),
            ),
        }
    }

    /// Returns false if the options leave out checks that could find damage.
    fn is_complete(&self) -> bool {
        self.sample.is_none() && !self.keyless
    }

    /// Returns the selection of segments to verify.
    fn sample(&self, context: &Context) -> Sample {
        Sample {
            share: self.sample.map_or(1.0, |percentage| percentage.fraction),
            seed: context.random_seed(),
            verified: HashSet::new(),
        }
    }

    /// Checks a file or folder by the rules of its kind.
    fn verify_path(
        &self,
        context: &Context,
        input: &SnapshotInput,
        path: &Path,
    ) -> Result<(), Error> {
        match FileKind::of(path)? {
            FileKind::Car => self.verify_blocks(context, input),
            FileKind::SnapshotFolder => {
                let folder = SnapshotFolder::open(path)?;
                let root = folder.root();
                let mut sample = self.sample(context);
                self.verify_snapshot(context, &folder, root, &mut sample, &mut Vec::new())?;
                context.note(
                    "the CID is computed from the files: compare it with the CID that you expect",
                );
                Ok(())
            }
            FileKind::Log => verify_path(context, path, &Requirements::default()),
            FileKind::Fork => fork::Args::default().verify(context, path),
            FileKind::Statement => verify_statement(context, path),
            FileKind::AuditResults => audit_results::verify_results(context, path),
            FileKind::Envelope => audit_results::verify_envelope(context, path),
            FileKind::Drill => super::drill::verify_statement(context, path),
            FileKind::Unverifiable(kind) => Err(kind.error(path)),
        }
    }

    /// Checks a snapshot or log in the home or in a CAR file.
    fn verify_blocks(&self, context: &Context, input: &SnapshotInput) -> Result<(), Error> {
        let (mut damaged, mut snapshot) = (Vec::new(), None);
        let verified =
            context.with_blocks(
                input,
                &self.keys,
                "verify",
                |blocks, root| match LogFolder::find(blocks, root)? {
                    Some(folder) => verify_folder(context, folder, &Requirements::default()),
                    None => {
                        snapshot = blocks.store().map(|_| root);
                        let mut sample = self.sample(context);
                        self.verify_snapshot(context, blocks, root, &mut sample, &mut damaged)
                    }
                },
            );
        if let Some(root) = snapshot {
            if !damaged.is_empty() {
                record_damage(context, &damaged)?;
            }
            let is_damaged = verified.as_ref().is_err_and(Error::is_unverified);
            if is_damaged || verified.is_ok() {
                let result = Verified {
                    root,
                    is_damaged,
                    is_complete: self.is_complete(),
                    is_sample: self.sample.is_some(),
                };
                history::record_verifications(context, &[result]);
            }
        }
        verified
    }

    /// Checks the encrypted blocks that the home has of a snapshot.
    fn verify_partial(
        &self,
        context: &Context,
        blocks: &dyn Blocks,
        root: Cid,
        sample: &Sample,
        damaged: &mut Vec<Cid>,
    ) -> Result<(), Error> {
        let bar = context.step("verifying");
        let (mut report, _) = verify::check_blocks(blocks, &root, Some(sample), &context.progress)?;
        context.stop_if_interrupted()?;
        drop(bar);
        report.damage.retain(|damage| !damage.is_missing);
        damaged.extend(report.damage.iter().map(|damage| damage.cid));
        print_damaged_blocks(context, &report)?;
        self.print_result(context, root, &report, None)
    }

    fn verify_snapshot(
        &self,
        context: &Context,
        blocks: &dyn Blocks,
        root: Cid,
        sample: &mut Sample,
        damaged: &mut Vec<Cid>,
    ) -> Result<(), Error> {
        let can_open = !self.keyless && context.has_key(&self.keys)?;
        let bar = context.step("verifying");
        let (keyless, named) =
            verify::check_blocks(blocks, &root, Some(sample), &context.progress)?;
        context.stop_if_interrupted()?;
        damaged.extend(keyless.damage.iter().map(|damage| damage.cid));
        print_damaged_blocks(context, &keyless)?;
        let opened = if can_open {
            let opening = || -> Result<Option<ContentReport>, Error> {
                let Some(snapshot) =
                    context.open_snapshot_if_possible(blocks, &root, &self.keys)?
                else {
                    return Ok(None);
                };
                let (sample, progress) = (Some(&*sample), &context.progress);
                let mut opened =
                    verify::check_content(blocks, &snapshot, &named, sample, progress)?;
                let unreadable =
                    connectors::postgres::stored::check_schemas(blocks, &snapshot, progress);
                opened.mismatches.extend(unreadable);
                Ok(Some(opened))
            };
            // Damaged blocks, which are already reported, explain why the snapshot cannot be decrypted.
            match opening() {
                Ok(opened) => opened,
                Err(_) if !keyless.damage.is_empty() => None,
                // The home can contain snapshots of others.
                Err(error) if self.all && error.is_failure() => {
                    context.ui.warn(format!(
                        "only the encrypted blocks of {root} were verified: {error}"
                    ))?;
                    None
                }
                Err(error) if error.is_failure() => {
                    return Err(error
                        .with_more_hints("`--keyless` checks the encrypted blocks without a key"));
                }
                Err(error) => return Err(error),
            }
        } else {
            None
        };
        context.stop_if_interrupted()?;
        drop(bar);
        // A copy with other recipients may be readable.
        if self.keyless || opened.is_some() {
            let content = opened.iter().flat_map(|opened| &opened.damage);
            let damaged = damaged.iter().copied();
            let damaged = damaged.chain(content.map(|damage| damage.cid)).collect();
            sample.add_verified(&named, &damaged);
        }
        let is_keyless = opened.is_none();
        self.print_result(context, root, &keyless, opened)?;
        if is_keyless && !self.keyless && context.open_home_if_any()?.is_some() {
            context.ui.warn(
                "no key in this home can decrypt the snapshot; only the encrypted blocks were verified",
            )?;
        }
        Ok(())
    }

    fn print_result(
        &self,
        context: &Context,
        root: Cid,
        keyless: &BlockReport,
        opened: Option<ContentReport>,
    ) -> Result<(), Error> {
        if let Some(opened) = &opened {
            print_damaged_streams(context, opened)?;
        }
        let damaged = count_problems(keyless, opened.as_ref());
        let verified = JsonVerified {
            cid: root.to_string(),
            ok: damaged == 0,
            keyless: opened.is_none(),
            sample: self.sample.map(|percentage| percentage.fraction),
            blocks: keyless.blocks,
            bytes: keyless.bytes,
            segments: keyless.segments,
            opened: opened.as_ref().map(|opened| JsonDecrypted {
                segments: opened.segments,
                bytes: opened.bytes,
                rows: opened.rows,
            }),
            damaged,
        };
        let inside = match &verified.opened {
            Some(o) => format!(
                ", decrypted {} segments: {}, {} rows",
                o.segments,
                Size(o.bytes),
                o.rows
            ),
            None => ", without a key".to_owned(),
        };
        let outcome = if verified.ok { "verified" } else { "damaged" };
        let text = format!(
            "{outcome}: {root}, {} blocks, {}{inside}",
            verified.blocks,
            Size(verified.bytes)
        );
        context.ui.print_result("verified", &verified, text)?;
        if verified.ok {
            return Ok(());
        }
        Err(Error::unverified(match damaged {
            1 => format!("{root} is damaged: 1 problem found"),
            _ => format!("{root} is damaged: {damaged} problems found"),
        })
        .with_hint(REPAIR))
    }
}

/// Records damaged blocks in the home, so that exports do not reuse them.
fn record_damage(context: &Context, damaged: &[Cid]) -> Result<(), Error> {
    let note = || -> Result<(), Error> {
        let store = context.open_store_to_write("verify")?;
        for cid in damaged {
            catalog::set_damaged(&store, cid)?;
        }
        Ok(store.commit()?)
    };
    note().or_else(|error| {
        context.ui.warn(format!(
            "cannot record the damage in this home, so later exports may reuse the damaged \
             blocks: {error}"
        ))
    })
}

/// Counts the problems. A block that both checks found damaged counts once.
fn count_problems(keyless: &BlockReport, opened: Option<&ContentReport>) -> usize {
    let mut blocks: HashSet<Cid> = keyless.damage.iter().map(|damage| damage.cid).collect();
    let mut contradictions = 0;
    if let Some(opened) = opened {
        blocks.extend(opened.damage.iter().map(|damage| damage.cid));
        contradictions = opened.mismatches.len();
    }
    blocks.len() + contradictions
}

fn print_damaged_blocks(context: &Context, report: &BlockReport) -> Result<(), Error> {
    for damage in &report.damage {
        let problem = JsonProblem {
            stream: None,
            segment: None,
            path: Some(&damage.path),
            cid: Some(damage.cid.to_string()),
            reason: &damage.reason,
        };
        let text = format!(
            "damaged: {} ({}): {}",
            Printable(&damage.path),
            damage.cid,
            Printable(&damage.reason)
        );
        context.ui.print_result("damage", &problem, text)?;
    }
    Ok(())
}

fn print_damaged_streams(context: &Context, report: &ContentReport) -> Result<(), Error> {
    for damage in &report.damage {
        let problem = JsonProblem {
            stream: Some(&damage.stream),
            segment: damage.part,
            path: None,
            cid: Some(damage.cid.to_string()),
            reason: &damage.reason,
        };
        let text = format!("damaged: {}", Printable(&damage.to_string()));
        context.ui.print_result("damage", &problem, text)?;
    }
    for contradiction in &report.mismatches {
        let problem = JsonProblem {
            stream: None,
            segment: None,
            path: None,
            cid: None,
            reason: contradiction,
        };
        context.ui.print_result(
            "damage",
            &problem,
            format!("contradiction: {}", Printable(contradiction)),
        )?;
    }
    Ok(())
}
