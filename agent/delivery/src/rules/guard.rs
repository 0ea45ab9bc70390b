//! Decides whether a log may get another signature. A server that has gone back in time must not write a second history.

/// Answer of a node, bucket or mirror about a log, or the lack of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// A checkpoint with the log's own signature has this size.
    Proof(u64),
    /// A signed entry contradicts the log.
    Fork,
    /// A node says, without a proof, that its copy has this size.
    Claim { node: String, size: u64 },
    /// Somebody who can have further entries has not answered.
    Open(Awaited),
}

/// The operator's answer to a restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consent {
    None,
    /// Sign again once nothing is awaited.
    Confirmed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Signing {
    Clear,
    /// Without anything awaited, only the confirmation is missing.
    Behind(Vec<Awaited>),
    Forked,
}

/// Reason why the next signature could contradict a copy of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Awaited {
    Silent {
        node: String,
    },
    Claimed {
        node: String,
        entries: u64,
    },
    Proven {
        entries: u64,
    },
    Bucket,
    Mirror {
        holder: String,
    },
    Forked,
    /// The tenant was removed, and only the operator can take it back.
    Removed,
}

/// Judges a log with `size` entries that has shown signs of a restore.
#[must_use]
pub fn guard(size: u64, seen: &[Evidence], consent: Consent) -> Signing {
    let beyond = |other: u64| other.checked_sub(size).filter(|entries| *entries > 0);
    let mut awaited = Vec::new();
    for evidence in seen {
        awaited.extend(match evidence {
            Evidence::Fork => return Signing::Forked,
            Evidence::Proof(proven) => beyond(*proven).map(|entries| Awaited::Proven { entries }),
            Evidence::Claim { node, size } => beyond(*size).map(|entries| Awaited::Claimed {
                node: node.clone(),
                entries,
            }),
            Evidence::Open(other) => Some(other.clone()),
        });
    }

    if awaited.is_empty() && consent == Consent::Confirmed {
        Signing::Clear
    } else {
        Signing::Behind(awaited)
    }
}
