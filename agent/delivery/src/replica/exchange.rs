//! The requests with which a copy brings itself and another one up to date.

use tlog::replica::{Keep, download};

use super::{REQUEST_FILL, Replica, forks::Weight};
use crate::{DeliveryError, format::round::Part};

/// Maximum number of parts that one exchange gives. A copy that lacks more asks for them.
const PARTS_MAX: usize = 4096;

/// [`Replica::take`], or a function that guards it.
pub(crate) type Take<'a> = &'a (dyn Fn(&Part) -> Result<u64, DeliveryError> + Sync);

impl Replica {
    /// Gives another copy what it lacks, and takes what it has. `send` returns its [answer](Self::answer).
    pub fn exchange(
        &self,
        mut send: impl FnMut(Part) -> Result<Part, DeliveryError>,
    ) -> Result<(), DeliveryError> {
        self.exchange_with(&|part| self.take(part), &mut send)
    }

    pub(crate) fn exchange_with(
        &self,
        take: Take<'_>,
        send: &mut dyn FnMut(Part) -> Result<Part, DeliveryError>,
    ) -> Result<(), DeliveryError> {
        let mut from = self.size()?;
        let mut given = None;
        for _ in 0..PARTS_MAX {
            let request = self.part(from, REQUEST_FILL)?;
            let answer = send(request.clone())?;
            let mut ask = |wanted| {
                send(Part {
                    wanted,
                    ..request.clone()
                })
            };
            if take(&answer)? > self.size()?
                && let Some(checkpoint) = self.checkpoint(&answer.checkpoint)
            {
                let entries = |next| ask(next).map(|part| part.entries_from(next));
                download(&self.directory, &checkpoint, Keep::OnlyOwn, entries)?;
                take(&answer)?;
            }
            self.find_branch(&answer, take, &mut ask)?;
            let proof = self.best_proof()?.map(|(_, fork)| fork.to_string());
            let is_newly_upheld = request.upheld.is_empty() && !self.upheld()?.is_empty();
            let is_new_proof = is_newly_upheld || (proof != request.fork && proof != answer.fork);
            let wants_more = answer.wanted < request.wanted && Some(answer.wanted) > given;
            if !is_new_proof && !wants_more {
                break;
            }
            from = answer.wanted;
            given = Some(from);
        }
        Ok(())
    }

    /// Searches for the first entry in which two copies differ. Later ones can have keys that only one branch knows.
    fn find_branch(
        &self,
        answer: &Part,
        take: Take<'_>,
        ask: &mut dyn FnMut(u64) -> Result<Part, DeliveryError>,
    ) -> Result<(), DeliveryError> {
        let Some(log) = self.reader()? else {
            return Ok(());
        };
        let differs = |part: &Part, index: u64| -> Result<bool, DeliveryError> {
            let position = index
                .checked_sub(part.first)
                .filter(|_| index < log.head().size);
            Ok(
                match position.and_then(|position| part.entries.get(position as usize)) {
                    Some(entry) => log.entry(index)? != entry.as_slice(),
                    None => false,
                },
            )
        };
        if !differs(answer, answer.first)? {
            return Ok(());
        }
        let mut open = 0..answer.first;
        while !open.is_empty() && self.weight()? < Some(Weight::OneKey) {
            let middle = open.start.midpoint(open.end);
            let part = ask(middle + 1)?;
            take(&part)?;
            if differs(&part, middle)? {
                open.end = middle;
            } else {
                open.start = middle + 1;
            }
        }
        Ok(())
    }
}
