//! `--from`: verifies snapshots at their holders.

use cid::Cid;
use snapshot::{
    open::OpenSnapshotError,
    verify::{self, Sample},
};
use tlog::LogFolder;

use super::Verifier;
use crate::{
    Error, ErrorCode,
    log::{self, verify::Requirements},
    place::{OTHER_HOLDER, Place},
    text::snapshots,
};

impl Verifier<'_> {
    /// Checks the named snapshot, or all of them. Continues after damaged ones.
    pub(super) fn verify_place(&self, place: &Place) -> Result<(), Error> {
        let (session, mut sample) = (self.session, self.sample());
        if let Some(input) = &self.options.input {
            let root = place.resolve(session, input.at_holder()?)?;
            return self.verify_copy(place, root, &mut sample);
        }
        let (roots, mut damaged) = (place.roots(session, None)?, 0);
        for root in &roots {
            match self.verify_copy(place, *root, &mut sample) {
                Err(error) if error.is_unverified() => damaged += 1,
                verified => verified?,
            }
        }
        if damaged > 0 {
            let message = format!("{damaged} of {} snapshots are damaged", roots.len());
            return Err(Error::unverified(message)
                .with_code(ErrorCode::Damaged)
                .with_hint(OTHER_HOLDER));
        }
        session.note(format!("verified {}", snapshots(roots.len())));
        Ok(())
    }

    fn verify_copy(&self, place: &Place, root: Cid, sample: &mut Sample) -> Result<(), Error> {
        let (session, blocks) = (self.session, &place.blocks(&[root]));
        if let Some(folder) = LogFolder::find(blocks, root)? {
            return self.report_log(&log::verify::verify_folder(
                session,
                folder,
                &Requirements::default(),
            )?);
        }
        let can_open = !self.options.keyless && session.has_key(&self.options.keys)?;
        let snapshot = match can_open.then(|| place.try_open(&root)).transpose() {
            Ok(snapshot) => snapshot,
            // The check of the blocks reports this damage.
            Err(OpenSnapshotError::Layout { .. }) => None,
            Err(error @ OpenSnapshotError::Blocks(_)) => return Err(error.into()),
            Err(error) => {
                let error = Error::from(error);
                if !(self.options.all && error.is_failure()) {
                    return Err(error
                        .with_more_hints("`--keyless` checks the encrypted blocks without a key"));
                }
                session.warn(
                    "not-decrypted",
                    format!("only the encrypted blocks of {root} were verified: {error}"),
                )?;
                None
            }
        };
        let (step, progress) = (session.step("verifying"), &session.progress);
        let (keyless, named, content) = match &snapshot {
            Some(snapshot) => {
                let (keyless, named, mut content) =
                    verify::check_in_one_pass(blocks, snapshot, Some(sample), progress)?;
                content
                    .mismatches
                    .extend(connectors::database::check_schemas(
                        blocks, snapshot, progress,
                    ));
                (keyless, named, Some(content))
            }
            None => {
                let (keyless, named) = verify::check_blocks(blocks, &root, Some(sample), progress)?;
                (keyless, named, None)
            }
        };
        session.stop_if_interrupted()?;
        drop(step);
        self.report_blocks(&keyless)?;
        // A copy with other recipients may be readable.
        if !can_open || content.is_some() {
            let in_content = content
                .iter()
                .flat_map(|content| &content.damage)
                .map(|damage| damage.cid);
            let damaged = keyless
                .damage
                .iter()
                .map(|damage| damage.cid)
                .chain(in_content);
            sample.add_verified(&named, &damaged.collect());
        }
        self.conclude(root, &keyless, content)
    }
}
