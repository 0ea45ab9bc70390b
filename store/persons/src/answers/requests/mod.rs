//! The register of requests, with their due dates.

mod answer;

use std::fmt;

use data_encoding::BASE64;
use jiff::{Timestamp, ToSpan, tz::TimeZone};
use serde::{Deserialize, Serialize};
use snapshot::{clock, home::Home, keys::Identities};

pub use self::answer::open_request;
pub(super) use self::answer::{ErasureState, open_requests};
use crate::tag::tag;
use crate::{
    ErasureList, TenantName, Who, failure,
    folder::{self, Lock},
    refusal,
};
use owners::{PrivacyError, Problem, Reason};

const FILE: &str = "requests.json";
/// Months to answer a request, and the months after an extension: GDPR, article 12(3).
const MONTHS: i32 = 1;
const MONTHS_EXTENDED: i32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RequestKind {
    Access,
    Portability,
    Erasure,
}

impl fmt::Display for RequestKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Access => "access",
            Self::Portability => "portability",
            Self::Erasure => "erasure",
        })
    }
}

/// Request of a data subject.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    /// Number in the register, from 1.
    pub id: u64,
    pub kind: RequestKind,
    #[serde(with = "as_text")]
    pub received: Timestamp,
    #[serde(with = "as_text")]
    pub due: Timestamp,
    #[serde(with = "as_text::optional")]
    pub closed: Option<Timestamp>,
    /// The only tenant that the request is for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant: Option<TenantName>,
    /// `None` as soon as the request is closed.
    person: Option<Requester>,
    /// Reason for closing the request, encrypted like the name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// Ids of the entries that the answer added to the list of erasures.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    erasures: Vec<String>,
    /// Work that erasures have left, encrypted like the name. Empty as soon as the request is closed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    unfinished: Vec<String>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Requester {
    /// Keyed hash, by which a node without an identity finds the open requests of a person.
    tag: String,
    /// Name of the person, encrypted to the recipients of the home, in Base64.
    encrypted: String,
}

impl Request {
    /// Returns the person of an open request, if one of the identities decrypts the name.
    #[must_use]
    pub fn who(&self, identities: &Identities) -> Option<String> {
        decrypt(&self.person.as_ref()?.encrypted, identities)
    }

    /// Returns the reason for which the request was closed, if one of the identities decrypts it.
    #[must_use]
    pub fn reason(&self, identities: &Identities) -> Option<String> {
        decrypt(self.reason.as_ref()?, identities)
    }

    /// Returns true if an identity would show more of the request.
    #[must_use]
    pub fn has_encrypted_text(&self) -> bool {
        self.person.is_some() || self.reason.is_some()
    }

    pub(super) fn has_erasure(&self, id: &str) -> bool {
        self.erasures.iter().any(|own| own == id)
    }

    /// Returns the records of unfinished work, with `None` for each that no identity decrypts.
    pub(super) fn unfinished(&self, identities: Option<&Identities>) -> Vec<Option<String>> {
        self.unfinished
            .iter()
            .map(|text| decrypt(text, identities?))
            .collect()
    }

    fn close(&mut self) {
        (self.closed, self.person, self.unfinished) = (Some(clock::now()), None, Vec::new());
    }
}

/// Returns all requests of a home, by their ids. Changes nothing, and needs no identity.
///
/// # Errors
/// Also fails if the list of the home lacks an erasure that answered a request.
pub fn requests(home: &Home) -> Result<Vec<Request>, PrivacyError> {
    let list = ErasureList::of_home(home)?.unwrap_or_default();
    lost_erasures(home, &list)?.map_or_else(
        || requests_unchecked(home),
        |problem| Err(PrivacyError::Subject(problem)),
    )
}

/// Returns a problem if a list lacks erasures that answered requests of the home.
pub fn lost_erasures(home: &Home, list: &ErasureList) -> Result<Option<Problem>, PrivacyError> {
    let (mut lost, ids) = (requests_unchecked(home)?, list.ids());
    lost.retain(|request| request.erasures.iter().any(|id| !ids.contains(id)));
    let lost: Vec<String> = lost.iter().map(|request| request.id.to_string()).collect();
    Ok((!lost.is_empty()).then(|| {
        Problem::new(
            format!("the list of erasures lacks those of these requests, so restores bring the persons back: {}", lost.join(", ")),
            "add a copy with `souverain subject erasures --add FILE`; if there is none, erase the persons again, and run \
             `souverain subject requests close ID`",
        )
    }))
}

/// Returns the same as [`requests`], even if erasures are lost.
pub fn requests_unchecked(home: &Home) -> Result<Vec<Request>, PrivacyError> {
    let path = folder::path(home, FILE);
    let Some(json) = folder::read(&path)? else {
        return Ok(Vec::new());
    };
    serde_json::from_slice(&json).map_err(|error| {
        let what = format!("line {} of {} is malformed", error.line(), path.display());
        failure(what, "put the file back from a backup of the home")
    })
}

/// The requests of a home, locked for changes. Each change is durable on return.
pub struct Register<'a> {
    home: &'a Home,
    lock: Lock,
    requests: Vec<Request>,
}

impl<'a> Register<'a> {
    pub fn open(home: &'a Home) -> Result<Self, PrivacyError> {
        let lock = folder::lock(home)?;
        Ok(Self {
            home,
            lock,
            requests: requests_unchecked(home)?,
        })
    }

    pub fn add(
        &mut self,
        kind: RequestKind,
        who: &Who,
        tenant: Option<TenantName>,
        received: Timestamp,
    ) -> Result<Request, PrivacyError> {
        let person = Requester {
            tag: tag(self.home, &who.text()),
            encrypted: self.encrypt(&who.text())?,
        };
        let request = Request {
            id: self.next_id(),
            kind,
            received,
            due: due_date(received, MONTHS),
            closed: None,
            tenant,
            person: Some(person),
            reason: None,
            erasures: Vec::new(),
            unfinished: Vec::new(),
        };
        self.requests.push(request.clone());
        self.save().map(|()| request)
    }

    /// Closes an open request. For a request whose erasure is lost, accepts the loss.
    pub fn close(&mut self, id: u64, reason: Option<&str>) -> Result<Request, PrivacyError> {
        let reason = reason.map(|text| self.encrypt(text)).transpose()?;
        let listed = ErasureList::of_home(self.home)?.unwrap_or_default().ids();
        let is_lost = |request: &Request| request.erasures.iter().any(|id| !listed.contains(id));
        let request = self.find(id, |request| request.closed.is_none() || is_lost(request))?;
        if request.closed.is_none() {
            request.close();
        }
        request.erasures.retain(|id| listed.contains(id));
        request.reason = reason.or(request.reason.take());
        let request = request.clone();
        self.save().map(|()| request)
    }

    /// Moves the due date to the latest one that the law allows. That is only possible during the first month.
    pub fn extend(&mut self, id: u64) -> Result<Request, PrivacyError> {
        let request = self.find(id, |request| request.closed.is_none())?;
        if due_date(request.received, MONTHS) < clock::now() {
            return Err(failure(
                format!("cannot extend request {id}: its first month has ended"),
                "the person must be told of an extension within one month (GDPR, article 12(3)); answer the request now",
            ));
        }
        request.due = due_date(request.received, MONTHS_EXTENDED);
        let request = request.clone();
        self.save().map(|()| request)
    }

    /// Gives each request of a tenant the id that `new_id` returns for its present id and its time of receipt.
    pub fn change_tenants(
        &mut self,
        new_id: impl Fn(&str, Timestamp) -> Option<String>,
    ) -> Result<(), PrivacyError> {
        for request in &mut self.requests {
            if let Some(tenant) = &mut request.tenant
                && let Some(id) = new_id(tenant.value(), request.received)
            {
                *tenant = tenant.with_value(&id);
            }
        }
        self.save()
    }

    fn find(
        &mut self,
        id: u64,
        is_open: impl Fn(&Request) -> bool,
    ) -> Result<&mut Request, PrivacyError> {
        let missing = || {
            refusal(
                Reason::NoRequest,
                format!("there is no open request {id}"),
                "`souverain subject requests` lists the requests",
            )
        };
        self.requests
            .iter_mut()
            .find(|request| request.id == id && is_open(request))
            .ok_or_else(missing)
    }

    fn encrypt(&self, text: &str) -> Result<String, PrivacyError> {
        Ok(BASE64.encode(&self.home.default_recipients()?.encrypt(text.as_bytes())?))
    }

    fn next_id(&self) -> u64 {
        self.requests
            .last()
            .map_or(1, |last| last.id.saturating_add(1))
    }

    fn save(&self) -> Result<(), PrivacyError> {
        let json = serde_json::to_vec_pretty(&self.requests).expect("plain structures serialize");
        self.lock.write(&folder::path(self.home, FILE), &json)
    }
}

fn decrypt(text: &str, identities: &Identities) -> Option<String> {
    let encrypted = BASE64.decode(text.as_bytes()).ok()?;
    String::from_utf8(identities.decrypt(&encrypted).ok()?.to_vec()).ok()
}

/// Returns the last second of the day in UTC that is some months after `received`.
fn due_date(received: Timestamp, months: i32) -> Timestamp {
    let day = TimeZone::UTC
        .to_datetime(received)
        .date()
        .saturating_add(months.months());
    TimeZone::UTC
        .to_timestamp(day.at(23, 59, 59, 0))
        .unwrap_or(Timestamp::MAX)
}

/// Times in RFC 3339.
mod as_text {
    use jiff::Timestamp;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(super) fn serialize<S: Serializer>(time: &Timestamp, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(&format_args!("{time:.0}"))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(input: D) -> Result<Timestamp, D::Error> {
        String::deserialize(input)?.parse().map_err(Error::custom)
    }

    pub(super) mod optional {
        use super::{Deserialize, Deserializer, Error, Serializer, Timestamp};

        pub(crate) fn serialize<S: Serializer>(
            time: &Option<Timestamp>,
            out: S,
        ) -> Result<S::Ok, S::Error> {
            match time {
                Some(time) => super::serialize(time, out),
                None => out.serialize_none(),
            }
        }

        pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
            input: D,
        ) -> Result<Option<Timestamp>, D::Error> {
            let text = Option::<String>::deserialize(input)?;
            text.map(|text| text.parse().map_err(Error::custom))
                .transpose()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn due_date_is_the_end_of_the_same_day_in_a_later_month() {
        for (received, months, due) in [
            ("2026-03-05T10:00:00Z", 1, "2026-04-05T23:59:59Z"),
            ("2026-01-31T10:00:00Z", 1, "2026-02-28T23:59:59Z"),
            ("2026-11-30T23:59:59Z", 3, "2027-02-28T23:59:59Z"),
        ] {
            assert_eq!(due_date(received.parse().unwrap(), months).to_string(), due);
        }
    }
}
