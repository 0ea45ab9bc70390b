//! Evidence from outside of a log about the time of one of its entries.

use serde::Serialize;

/// Times are in milliseconds since 1970. The default knows nothing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Dating {
    /// Time by which a quorum of trusted witnesses had seen the entry.
    pub witnessed_ms: Option<u64>,
    /// Time before which the entry did not exist, whatever its date is.
    pub not_before_ms: u64,
    /// Time at which it was first in a round, and that round witnessed. `None` if the reader has the log itself.
    pub shown_ms: Option<u64>,
    /// Date of the first round, if that has the entry. No round or witness could have shown an earlier period.
    pub first_round_ms: u64,
    pub doubt: Option<Doubt>,
}

/// Reason to withhold a confirmation. None of them proves a lie: a wrong clock or a witness that is down has the same effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Doubt {
    /// The delivery or its round is dated before a round or a cosignature that lacked it.
    DatedEarly,
    /// The delivery is dated after a round or a cosignature that had it.
    DatedAhead,
    /// The delivery reached a round, or the witnesses, only when its period was over.
    ShownLate,
    NotWitnessed,
    /// The log of the tenant no longer has it.
    Withdrawn,
}

impl Dating {
    /// Returns the doubt about a delivery whose period was over at a time.
    pub(crate) fn doubt_after(&self, end_ms: u64) -> Option<Doubt> {
        if end_ms < self.first_round_ms {
            return self.doubt.filter(|doubt| *doubt != Doubt::NotWitnessed);
        }
        self.doubt
            .or((self.shown_ms > Some(end_ms)).then_some(Doubt::ShownLate))
    }
}
