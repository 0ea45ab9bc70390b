//! Decides whether a log may get another signature. A home that has gone back in time must not write a second history.
//!
//! Nodes, witnesses, buckets and mirrors only supply [`Evidence`]. `R` is the reason that the caller gives if it stops the log.

/// Answer of somebody who can have a copy of the log, or the lack of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evidence<R> {
    /// A copy has this number of entries.
    Size(u64, R),
    /// The log's own key has signed another history.
    Fork(R),
    /// Somebody has not answered yet, or upholds an objection without a proof.
    Open(R),
}

/// The operator's answer to a restore. A log that shows no sign of one needs none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consent {
    Missing,
    Given,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Signing<R> {
    Clear,
    /// The reasons are in the order of their evidence. Without any, only the consent is missing.
    Behind(Vec<R>),
    Forked(R),
}

/// Judges a log with `size` entries.
#[must_use]
pub fn guard<R>(size: u64, seen: Vec<Evidence<R>>, consent: Consent) -> Signing<R> {
    let mut reasons = Vec::new();
    for evidence in seen {
        match evidence {
            Evidence::Fork(reason) => return Signing::Forked(reason),
            Evidence::Size(other, _) if other <= size => {}
            Evidence::Size(_, reason) | Evidence::Open(reason) => reasons.push(reason),
        }
    }

    if reasons.is_empty() && consent == Consent::Given {
        Signing::Clear
    } else {
        Signing::Behind(reasons)
    }
}

impl Consent {
    #[must_use]
    pub fn given_if(is_given: bool) -> Self {
        if is_given { Self::Given } else { Self::Missing }
    }
}

#[cfg(test)]
mod tests {
    use super::{Evidence::*, *};

    #[test]
    fn one_consent_suffices_once_all_have_answered() {
        let seen = vec![Size(7, "node"), Size(3, "mirror")];
        assert_eq!(
            guard(7, seen.clone(), Consent::Missing),
            Signing::Behind(vec![])
        );
        assert_eq!(guard(7, seen, Consent::Given), Signing::Clear);
    }

    #[test]
    fn consent_overrules_no_evidence() {
        let mut seen = vec![Size(8, "node"), Size(7, "mirror"), Open("bucket")];
        let behind = Signing::Behind(vec!["node", "bucket"]);
        assert_eq!(guard(7, seen.clone(), Consent::Given), behind);

        seen.push(Fork("witness"));
        assert_eq!(guard(7, seen, Consent::Given), Signing::Forked("witness"));
    }
}
