//! Verifies the blocks of one snapshot, and their content if a key decrypts it.

use std::collections::HashSet;

use cid::Cid;
use serde::Serialize;
use snapshot::{
    blocks::Blocks,
    verify::{self, BlockReport, ContentReport, Sample},
};

use super::{Event, REPAIR, Verifier};
use crate::{Error, ErrorCode};

/// Result for one snapshot.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Verified {
    pub cid: String,
    pub ok: bool,
    pub keyless: bool,
    /// Share of the segments that were read, from 0 to 1.
    pub sample: Option<f64>,
    pub blocks: u64,
    pub bytes: u64,
    pub segments: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub opened: Option<Decrypted>,
    /// Number of problems.
    pub damaged: usize,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Decrypted {
    pub segments: u64,
    pub bytes: u64,
    pub rows: u64,
}

/// Damaged block, or without a CID a contradiction to the manifest.
#[derive(Debug, Default, Serialize)]
#[non_exhaustive]
pub struct Problem<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stream: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub segment: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cid: Option<String>,
    pub reason: &'a str,
    /// Place and reason, for people.
    #[serde(skip)]
    pub text: String,
}

impl Verifier<'_> {
    /// Checks the encrypted blocks that the home has of a snapshot.
    pub(super) fn verify_partial(
        &self,
        blocks: &dyn Blocks,
        root: Cid,
        sample: &Sample,
        damaged: &mut Vec<Cid>,
    ) -> Result<(), Error> {
        let session = self.session;
        let step = session.step("verifying");
        let (mut report, _) = verify::check_blocks(blocks, &root, Some(sample), &session.progress)?;
        session.stop_if_interrupted()?;
        drop(step);
        report.damage.retain(|damage| !damage.is_missing);
        damaged.extend(report.damage.iter().map(|damage| damage.cid));
        self.report_blocks(&report)?;
        self.conclude(root, &report, None)
    }

    pub(super) fn verify_snapshot(
        &self,
        blocks: &dyn Blocks,
        root: Cid,
        sample: &mut Sample,
        damaged: &mut Vec<Cid>,
    ) -> Result<(), Error> {
        let session = self.session;
        let can_open = !self.options.keyless && session.has_key(&self.options.keys)?;
        let step = session.step("verifying");
        let (keyless, named) =
            verify::check_blocks(blocks, &root, Some(sample), &session.progress)?;
        session.stop_if_interrupted()?;
        damaged.extend(keyless.damage.iter().map(|damage| damage.cid));
        self.report_blocks(&keyless)?;
        let opened = if can_open {
            let opening = || -> Result<Option<ContentReport>, Error> {
                let Some(snapshot) =
                    session.open_snapshot_if_possible(blocks, &root, &self.options.keys)?
                else {
                    return Ok(None);
                };
                let (sample, progress) = (Some(&*sample), &session.progress);
                let mut opened =
                    verify::check_content(blocks, &snapshot, &named, sample, progress)?;
                let unreadable = connectors::database::check_schemas(blocks, &snapshot, progress);
                opened.mismatches.extend(unreadable);
                Ok(Some(opened))
            };
            // Damaged blocks, which are already reported, explain why the snapshot cannot be decrypted.
            match opening() {
                Ok(opened) => opened,
                Err(_) if !keyless.damage.is_empty() => None,
                // The home can contain snapshots of others.
                Err(error) if self.options.all && error.is_failure() => {
                    session.warn(
                        "not-decrypted",
                        format!("only the encrypted blocks of {root} were verified: {error}"),
                    )?;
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
        session.stop_if_interrupted()?;
        drop(step);
        // A copy with other recipients may be readable.
        if self.options.keyless || opened.is_some() {
            let content = opened.iter().flat_map(|opened| &opened.damage);
            let damaged = damaged.iter().copied();
            let damaged = damaged.chain(content.map(|damage| damage.cid)).collect();
            sample.add_verified(&named, &damaged);
        }
        let is_keyless = opened.is_none();
        self.conclude(root, &keyless, opened)?;
        if is_keyless && !self.options.keyless && session.open_home_if_any()?.is_some() {
            session.warn("no-key", 
                "no key in this home can decrypt the snapshot; only the encrypted blocks were verified",
            )?;
        }
        Ok(())
    }

    pub(super) fn report_blocks(&self, report: &BlockReport) -> Result<(), Error> {
        report.damage.iter().try_for_each(|damage| {
            self.emit(Event::Problem(&Problem {
                path: Some(&damage.path),
                cid: Some(damage.cid.to_string()),
                reason: &damage.reason,
                text: format!("{} ({}): {}", damage.path, damage.cid, damage.reason),
                ..Problem::default()
            }))
        })
    }

    fn report_content(&self, report: &ContentReport) -> Result<(), Error> {
        let damaged = report.damage.iter().map(|damage| Problem {
            stream: Some(&damage.stream),
            segment: damage.part,
            path: None,
            cid: Some(damage.cid.to_string()),
            reason: &damage.reason,
            text: damage.to_string(),
        });
        let contradictions = report.mismatches.iter().map(|reason| Problem {
            reason,
            text: reason.clone(),
            ..Problem::default()
        });
        damaged
            .chain(contradictions)
            .try_for_each(|problem| self.emit(Event::Problem(&problem)))
    }

    /// Reports the result, and fails if there is a problem.
    pub(super) fn conclude(
        &self,
        root: Cid,
        keyless: &BlockReport,
        opened: Option<ContentReport>,
    ) -> Result<(), Error> {
        if let Some(opened) = &opened {
            self.report_content(opened)?;
        }
        let damaged = count_problems(keyless, opened.as_ref());
        self.emit(Event::Verified(&Verified {
            cid: root.to_string(),
            ok: damaged == 0,
            keyless: opened.is_none(),
            sample: self.options.sample.map(|percentage| percentage.fraction),
            blocks: keyless.blocks,
            bytes: keyless.bytes,
            segments: keyless.segments,
            opened: opened.map(|opened| Decrypted {
                segments: opened.segments,
                bytes: opened.bytes,
                rows: opened.rows,
            }),
            damaged,
        }))?;
        let message = match damaged {
            0 => return Ok(()),
            1 => format!("{root} is damaged: 1 problem found"),
            _ => format!("{root} is damaged: {damaged} problems found"),
        };
        Err(Error::unverified(message)
            .with_code(ErrorCode::Damaged)
            .with_hint(REPAIR))
    }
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
