//! Results as OSCAL assessment results, and their detached signature in the form that `trestle verify` reads.

use std::path::{Path, PathBuf};

use cid::Cid;
use data_encoding::HEXLOWER;
use libp2p_identity::{Keypair, PeerId};
use protocol::block::{raw_cid, sha256};
use serde_json::{Value, json};

use crate::{
    Finding, Report, Status, criteria,
    envelope::{self, EnvelopeError},
    text::{Language, Message},
};

const OSCAL_VERSION: &str = "1.2.1";
const NAMESPACE: &str = "urn:souverain:audit:1";
const PAYLOAD_TYPE: &str = "application/vnd.in-toto+json";
const STATEMENT_TYPE: &str = "https://in-toto.io/Statement/v1";
const PREDICATE_TYPE: &str =
    "https://oscal-compass.github.io/compliance-trestle/predicates/oscal-signing/v1";

/// Facts from results with a valid signature.
#[derive(Debug, PartialEq, Eq)]
pub struct VerifiedResults {
    pub signer: PeerId,
    /// Subject of the audit's log entry.
    pub digest: Cid,
    pub date: String,
    pub failures: usize,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ResultsError {
    #[error(transparent)]
    Envelope(#[from] EnvelopeError),
    #[error("the results are malformed")]
    Malformed,
    #[error("the results differ from the signed ones")]
    Changed,
    #[error("the results name another node than the one that signed them")]
    OtherSigner,
}

/// Returns the assessment results. Each finding is an observation; passes and failures are OSCAL findings too.
#[must_use]
pub fn results(report: &Report) -> Value {
    let seed = sha256(&serde_json::to_vec(report).expect("plain structures serialize"));
    let uuid = |name: &str| {
        let hash = sha256(&[&seed, name.as_bytes()].concat());
        uuid::Builder::from_random_bytes(std::array::from_fn(|at| hash[at]))
            .into_uuid()
            .to_string()
    };
    let (mut observations, mut findings) = (Vec::new(), Vec::new());
    for (number, finding) in report.findings.iter().enumerate() {
        let id = uuid(&format!("observation {number}"));
        observations.push(observation(finding, &id, &report.date));
        findings.extend(judgement(finding, &uuid(&format!("finding {number}")), &id));
    }
    let controls: Vec<_> = criteria::cited_by(&report.findings)
        .map(|(_, criterion)| json!({ "control-id": criterion.id }))
        .collect();
    let mut resources = vec![json!({
        "uuid": uuid("plan"),
        "title": "Assessment plan",
        "description": "The checks of `souverain audit`, with the limits in audit.toml and the places in places.toml.",
    })];
    resources.extend(
        criteria::cited_by(&report.findings).map(|(law, criterion)| {
            json!({
                "uuid": uuid(&criterion.id),
                "title": criteria::cite(std::slice::from_ref(&criterion.id), Language::English),
                "description": criterion.summary.of(Language::English),
                "props": [property("criterion", &criterion.id)],
                "citation": { "text": law.source },
            })
        }),
    );
    let (title, scope) = (super::page::title(report, Language::English), &report.scope);
    json!({ "assessment-results": {
        "uuid": uuid("document"),
        "metadata": {
            "title": title,
            "last-modified": report.date,
            "version": scope.log_size.to_string(),
            "oscal-version": OSCAL_VERSION,
            "props": [
                property("signer", &report.signer),
                property("program", concat!("souverain ", env!("CARGO_PKG_VERSION"))),
                property("log", &scope.log),
                property("log-size", &scope.log_size.to_string()),
                property("log-root", &scope.log_root),
            ],
        },
        "import-ap": { "href": format!("#{}", uuid("plan")) },
        "results": [{
            "uuid": uuid("result"),
            "title": title,
            "description": report.verdict(Language::English).to_string(),
            "start": report.date,
            "end": report.date,
            "reviewed-controls": { "control-selections": [{ "include-controls": controls }] },
            "observations": observations,
            "findings": findings,
        }],
        "back-matter": { "resources": resources },
    }})
}

/// Returns the path of the envelope for results in a file.
#[must_use]
pub fn envelope_path(results: &Path) -> PathBuf {
    let mut path = results.as_os_str().to_owned();
    path.push(".dsse");
    path.into()
}

/// Returns the envelope for results that are in a file with this name.
#[must_use]
pub fn sign(results: &Value, file_name: &str, key: &Keypair) -> Vec<u8> {
    let statement = json!({
        "_type": STATEMENT_TYPE,
        "subject": [{ "name": file_name, "digest": { "sha256": HEXLOWER.encode(&sha256(&canonical(results))) } }],
        "predicateType": PREDICATE_TYPE,
        "predicate": { "canonicalization": "RFC8785", "digestAlgorithm": "sha256", "digestSource": "canonical-json", "tool": "souverain" },
    });
    envelope::sign(PAYLOAD_TYPE, &canonical(&statement), key)
}

/// Verifies results with their envelope. Their layout and the name of their file may have changed.
pub fn verify(results: &[u8], envelope: &[u8]) -> Result<VerifiedResults, ResultsError> {
    let (signer, payload) = envelope::verify(PAYLOAD_TYPE, envelope)?;
    let statement: Value =
        serde_json::from_slice(&payload).map_err(|_| EnvelopeError::Malformed)?;
    if statement["_type"] != STATEMENT_TYPE || statement["predicateType"] != PREDICATE_TYPE {
        return Err(EnvelopeError::OtherType.into());
    }
    let document: Value = serde_json::from_slice(results).map_err(|_| ResultsError::Malformed)?;
    let canonical =
        serde_json_canonicalizer::to_vec(&document).map_err(|_| ResultsError::Malformed)?;
    let digest = sha256(&canonical);
    // Of two members with the same name, this parser keeps the last one. Another reader could show the first one.
    if statement["subject"][0]["digest"]["sha256"] != HEXLOWER.encode(&digest)
        || count_members(results) != count_members(&canonical)
    {
        return Err(ResultsError::Changed);
    }
    let document = &document["assessment-results"];
    if document["metadata"]["props"][0] != property("signer", &signer.to_string()) {
        return Err(ResultsError::OtherSigner);
    }
    let findings = document["results"][0]["findings"]
        .as_array()
        .into_iter()
        .flatten();
    Ok(VerifiedResults {
        signer,
        digest: raw_cid(&digest),
        date: document["metadata"]["last-modified"]
            .as_str()
            .unwrap_or_default()
            .to_owned(),
        failures: findings
            .filter(|finding| finding["target"]["status"]["reason"] == "fail")
            .count(),
    })
}

/// Returns the encoding of RFC 8785.
pub(crate) fn canonical(value: &Value) -> Vec<u8> {
    serde_json_canonicalizer::to_vec(value).expect("the value has only texts")
}

fn observation(finding: &Finding, uuid: &str, date: &str) -> Value {
    let mut properties = vec![
        property("check", &finding.check),
        property("status", finding.status.as_str()),
    ];
    properties.extend(
        finding
            .subject
            .iter()
            .map(|subject| property("subject", subject)),
    );
    properties.extend(finding.criteria.iter().map(|id| property("criterion", id)));
    properties.extend(
        finding
            .fix
            .commands
            .iter()
            .map(|command| property("fix", command)),
    );
    let mut observation = json!({
        "uuid": uuid,
        "title": english(&finding.check_name()),
        "description": english(&finding.title),
        "props": properties,
        "methods": [if finding.status == Status::Stated { "INTERVIEW" } else { "EXAMINE" }],
        "collected": date,
        "expires": finding.expires,
    });
    // OSCAL allows no empty lists.
    if !finding.evidence.is_empty() {
        observation["relevant-evidence"] = finding.evidence.iter().map(evidence).collect();
    }
    if let Some(note) = &finding.fix.note {
        observation["remarks"] = english(note).into();
    }
    observation
}

fn evidence(message: &Message) -> Value {
    let values = message
        .values
        .iter()
        .map(|(name, value)| match value.json() {
            Value::String(text) => property(name, &text),
            other => property(name, &other.to_string()),
        });
    let properties: Vec<_> = [property("message", &message.key)]
        .into_iter()
        .chain(values)
        .collect();
    json!({ "description": english(message), "props": properties })
}

fn judgement(finding: &Finding, uuid: &str, observation: &str) -> Option<Value> {
    let (state, description) = match finding.status {
        Status::Pass => ("satisfied", finding.title.clone()),
        Status::Fail => ("not-satisfied", finding.consequence()),
        Status::Stated | Status::NotChecked | Status::NotApplicable => return None,
    };
    Some(json!({
        "uuid": uuid,
        "title": english(&finding.title),
        "description": english(&description),
        "target": { "type": "objective-id", "target-id": finding.check, "status": { "state": state, "reason": finding.status.as_str() } },
        "related-observations": [{ "observation-uuid": observation }],
    }))
}

/// A value must be one line that is not empty, without spaces at its ends.
fn property(name: &str, value: &str) -> Value {
    let line = value.replace(
        |c: char| c.is_control() || (c.is_whitespace() && c != ' ') || c == '\u{feff}',
        " ",
    );
    let line = Some(line.trim())
        .filter(|line| !line.is_empty())
        .unwrap_or("-");
    json!({ "name": name, "ns": NAMESPACE, "value": line })
}

fn english(message: &Message) -> String {
    message.text(Language::English).capitalized().to_string()
}

/// Counts the colons outside of strings in valid JSON.
fn count_members(json: &[u8]) -> usize {
    let (mut count, mut is_in_string, mut bytes) = (0, false, json.iter());
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_string = !is_in_string,
            b'\\' => drop(bytes.next()),
            b':' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}
