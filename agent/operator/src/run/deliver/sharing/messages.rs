//! Values that the leader and its workers exchange. Both have the same release, so the forms can change freely.

use std::collections::{BTreeMap, BTreeSet};

use common::{
    Warning,
    export::{
        Arrivals, Content, Digest, HandoverHead, OneTimeOptions, Surroundings, WorkerFindings,
    },
    session::Authorship,
};
use owners::tenant::FileClaims;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use snapshot::export::FileHash;

use super::parcel::Objects;
use crate::{
    plan::Plan,
    run::deliver::{
        Attempts, Outcome,
        batch::{Scope, Task},
        flaws::intern,
        glance::Glance,
        observation::Outline,
        retention::Premises,
        turn::{Step, Turn},
    },
};

/// Purpose under which [`Results`] are encrypted.
pub(super) const RESULTS: &str = "a result";

/// Start of the common parcel.
#[derive(Serialize, Deserialize)]
pub(super) struct Briefing {
    pub(super) authorship: Authorship,
    /// See [`digest_of_plan`].
    pub(super) plan: Digest,
    #[serde(with = "common::export::PortableOneTime")]
    pub(super) one_time: OneTimeOptions,
    pub(super) only: Vec<String>,
    pub(super) attempts: Option<Attempts>,
    pub(super) common_warnings: Vec<String>,
    pub(super) retention: Premises,
    /// Only a plan with `every` has this. The next frame then has its surroundings.
    pub(super) batch: Option<(Scope, Outline)>,
}

/// Tenant in a batch.
#[derive(Serialize, Deserialize)]
pub(super) struct Assignment {
    pub(super) name: String,
    pub(super) position: usize,
    pub(super) is_unchecked: bool,
    pub(super) task: Option<Task>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Results {
    pub(super) turns: Vec<TurnResult>,
    pub(super) findings: WorkerFindings,
}

/// State in which a worker has left a [`Turn`].
#[derive(Serialize, Deserialize)]
pub(super) struct TurnResult {
    pub(super) name: String,
    end: End,
    glance: Option<Glance>,
    is_second_attempt: bool,
    task: Option<Task>,
    content: Option<Content>,
    outcome: Outcome,
    cid: Option<String>,
    rows: u64,
    bytes_written: u64,
    seconds: f64,
    bytes_read: u64,
    has_files: bool,
    file_hash: Option<FileHash>,
    has_missed_file: bool,
    lacks_files: bool,
    has_strays: bool,
    large_loss: Option<String>,
    has_accepted_loss: bool,
    /// Code, text and seriousness of each.
    warnings: Vec<(String, String, bool)>,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
enum End {
    Done,
    /// The retention waits for the other exports.
    Waiting,
    Elsewhere,
    /// A step has failed, or was interrupted.
    Unfinished,
}

/// Decodes a message or the label of a parcel, and encodes it again, for the fuzz target.
#[must_use]
pub fn recode_message(json: &[u8]) -> Option<Vec<u8>> {
    fn recode<T: Serialize + DeserializeOwned>(json: &[u8]) -> Option<Vec<u8>> {
        let value: T = serde_json::from_slice(json).ok()?;
        Some(serde_json::to_vec(&value).expect("plain structures serialize"))
    }
    recode::<Briefing>(json)
        .or_else(|| recode::<Surroundings>(json))
        .or_else(|| recode::<HandoverHead>(json))
        .or_else(|| recode::<FileClaims>(json))
        .or_else(|| recode::<BTreeMap<String, Arrivals>>(json))
        .or_else(|| recode::<Option<BTreeMap<String, BTreeSet<String>>>>(json))
        .or_else(|| recode::<Vec<Assignment>>(json))
        .or_else(|| recode::<Results>(json))
        .or_else(|| recode::<Objects>(json))
}

/// Hashes a plan without the directory of its tenants, which a shared state fixes.
pub(super) fn digest_of_plan(plan: &Plan) -> Digest {
    let mut plan = plan.clone();
    plan.export.tenant.tenants = None;
    Digest::of(&plan)
}

impl Assignment {
    pub(super) fn of(turn: &Turn) -> Self {
        Self {
            name: turn.tenant.name.clone(),
            position: turn.position.expect("only deliveries are offered"),
            is_unchecked: turn.is_unchecked,
            task: turn.task.clone(),
        }
    }
}

impl TurnResult {
    pub(super) fn of(turn: Turn) -> Self {
        // The pattern names all fields, so that a new one cannot be forgotten here.
        let Turn {
            tenant,
            next,
            position: _,
            is_second_attempt,
            is_unchecked: _,
            is_deferred: _,
            is_retaken: _,
            is_idle: _,
            task,
            content,
            report,
            bytes_read,
            has_files,
            file_hash,
            has_missed_file,
            lacks_files,
            has_strays,
            large_loss,
            has_accepted_loss,
            warnings,
            failure,
        } = turn;
        let end = match next {
            Step::Done if failure.is_none() => End::Done,
            Step::Forget if failure.is_none() => End::Waiting,
            Step::Elsewhere => End::Elsewhere,
            _ => End::Unfinished,
        };
        Self {
            glance: Glance::known(&tenant.path),
            name: tenant.name,
            end,
            is_second_attempt,
            task,
            content,
            outcome: report.outcome,
            cid: report.cid,
            rows: report.rows,
            bytes_written: report.bytes_written,
            seconds: report.seconds,
            bytes_read,
            has_files,
            file_hash,
            has_missed_file,
            lacks_files,
            has_strays,
            large_loss,
            has_accepted_loss,
            warnings: warnings
                .into_iter()
                .map(|one| (one.code.to_owned(), one.text, one.is_serious))
                .collect(),
        }
    }

    /// Updates the leader's turn. An unfinished one begins again at its export, or at its copies if it has a delivery.
    pub(super) fn apply(self, turn: &mut Turn) {
        let warning = |(code, text, is_serious)| Warning::new(intern(code), text, is_serious);
        turn.warnings.extend(self.warnings.into_iter().map(warning));
        turn.next = match (self.end, self.cid.as_ref().and_then(|cid| cid.parse().ok())) {
            (End::Done, _) => Step::Done,
            (End::Waiting, _) => Step::Forget,
            (End::Elsewhere, _) => Step::Elsewhere,
            (End::Unfinished, Some(root)) => {
                turn.warnings
                    .retain(|one| !["stage-failed", "tenant-holder"].contains(&one.code));
                Step::Copy(root)
            }
            (End::Unfinished, None) => {
                // The second export compares its sizes with those of the first.
                turn.warnings.retain(|one| one.code == "smaller");
                return turn.retake();
            }
        };
        if let Some(glance) = self.glance {
            glance.remember(&turn.tenant.path);
        }
        turn.is_unchecked = false;
        turn.is_deferred = false;
        turn.is_second_attempt = self.is_second_attempt;
        turn.task = self.task;
        turn.content = self.content;
        turn.report.outcome = self.outcome;
        turn.report.cid = self.cid;
        turn.report.rows = self.rows;
        turn.report.bytes_written = self.bytes_written;
        turn.report.seconds += self.seconds;
        turn.bytes_read = self.bytes_read;
        turn.has_files = self.has_files;
        turn.file_hash = self.file_hash;
        turn.has_missed_file = self.has_missed_file;
        turn.lacks_files = self.lacks_files;
        turn.has_strays = self.has_strays;
        turn.large_loss = self.large_loss;
        turn.has_accepted_loss = self.has_accepted_loss;
    }
}
