//! Describes a log entry for people and for JSON.

use std::collections::BTreeMap;

use cid::Cid;
use data_encoding::HEXLOWER;
use protocol::log::entry::EntryFields;
use serde::Serialize;

use super::details::DetailTexts;
use crate::Error;

/// Receiver of entries. An error stops the listing.
pub type OnEntry<'a> = &'a mut dyn FnMut(&Entry<'_>) -> Result<(), Error>;

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Entry<'a> {
    pub seq: u64,
    pub cid: String,
    pub time: String,
    pub session: String,
    pub actor: &'a str,
    pub action: &'a str,
    pub known: bool,
    pub outcome: String,
    pub subject: Vec<String>,
    pub commit: BTreeMap<&'a str, String>,
    pub sealed: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub details: Option<DetailTexts>,
}

impl<'a> Entry<'a> {
    pub(super) fn new(fields: &'a EntryFields, details: Option<DetailTexts>, cid: &Cid) -> Self {
        let time = i64::try_from(fields.time_ms).ok();
        let time = time.and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok());
        let time = time.map_or_else(
            || fields.time_ms.to_string(),
            |time| time.strftime("%Y-%m-%dT%H:%M:%S%.3fZ").to_string(),
        );
        let commit = fields.commit.iter();
        Self {
            seq: fields.seq,
            cid: cid.to_string(),
            time,
            session: fields.session.to_string(),
            actor: &fields.actor,
            action: fields.action.as_str(),
            known: fields.action.is_known(),
            outcome: fields.outcome.to_string(),
            subject: fields.subject.iter().map(ToString::to_string).collect(),
            commit: commit
                .map(|(name, hash)| (name.as_str(), HEXLOWER.encode(hash)))
                .collect(),
            sealed: fields.sealed.map(|cid| cid.to_string()),
            details,
        }
    }
}
