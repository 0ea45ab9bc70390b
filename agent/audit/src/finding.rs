//! Result of a check, with its evidence and the commands that fix it.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::text::{Message, is_known, message, rfc_3339};

/// Maximum number of examples in a finding. A last sentence counts the others.
const EXAMPLES_MAX: usize = 10;

/// Ordered as in the report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    Fail,
    /// A person says so. The program cannot check it.
    Stated,
    NotChecked,
    NotApplicable,
    Pass,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Finding {
    /// Id of the check, such as `keys-identity`.
    pub check: String,
    /// Place or database, if the check has a finding for each.
    pub subject: Option<String>,
    pub status: Status,
    /// Result in a few words, which can be part of a longer sentence.
    pub title: Message,
    pub evidence: Vec<Message>,
    /// For a result that is no failure, the way to repeat or complete it.
    pub fix: Fix,
    /// RFC 3339 in UTC.
    pub expires: String,
    /// Ids of [criteria](crate::criteria).
    pub criteria: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Fix {
    /// Commands for a shell. Words in capitals stand for values that only a person knows.
    pub commands: Vec<String>,
    /// Preconditions, and data that the commands destroy.
    pub note: Option<Message>,
}

impl Status {
    pub const ALL: [Self; 5] = [
        Self::Fail,
        Self::Pass,
        Self::Stated,
        Self::NotChecked,
        Self::NotApplicable,
    ];

    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Fail => "fail",
            Self::Stated => "stated",
            Self::NotChecked => "not-checked",
            Self::NotApplicable => "not-applicable",
            Self::Pass => "pass",
        }
    }

    #[must_use]
    pub fn name(self) -> Message {
        message!(format!("status.{}", self.as_str()))
    }
}

impl Finding {
    /// The audit adds the check, the criteria, and the default expiry.
    pub(crate) fn new(status: Status, title: Message) -> Self {
        Self {
            check: String::new(),
            subject: None,
            status,
            title,
            evidence: Vec::new(),
            fix: Fix::default(),
            expires: String::new(),
            criteria: Vec::new(),
        }
    }

    #[must_use]
    pub fn check_name(&self) -> Message {
        message!(format!("check.{}", self.check))
    }

    /// Returns the effect of a failure of the check.
    #[must_use]
    pub fn consequence(&self) -> Message {
        message!(format!("consequence.{}", self.check))
    }

    /// Returns the failure in words for somebody who does not run the program.
    pub(crate) fn problem(&self) -> Message {
        self.for_officer("problem")
    }

    /// Returns what an officer should ask the administrator for after a failure.
    pub(crate) fn request(&self) -> Message {
        self.for_officer("request")
    }

    /// Prefers the sentence for this very result to that for the whole check.
    fn for_officer(&self, area: &str) -> Message {
        let own = format!("{area}.{}", self.title.key);
        match is_known(&own) {
            true => message!(own),
            false => message!(format!("{area}.{}", self.check)),
        }
    }

    pub(crate) fn about(mut self, subject: &str) -> Self {
        self.subject = Some(subject.to_owned());
        self
    }

    pub(crate) fn because(mut self, evidence: impl IntoIterator<Item = Message>) -> Self {
        self.evidence.extend(evidence);
        self
    }

    /// Adds the first items of a list that can be long.
    pub(crate) fn examples(mut self, evidence: impl IntoIterator<Item = Message>) -> Self {
        let mut evidence = evidence.into_iter();
        self.evidence.extend(evidence.by_ref().take(EXAMPLES_MAX));
        // Counting builds each message, and a holder can have thousands of copies.
        let n = match evidence.size_hint() {
            (least, Some(most)) if least == most => most,
            _ => evidence.count(),
        };
        self.because((n > 0).then(|| message!("evidence.more", n = n)))
    }

    /// Adds the commands that the fix does not have yet.
    pub(crate) fn fixed_by(mut self, commands: impl IntoIterator<Item = String>) -> Self {
        let mut known: std::collections::HashSet<_> = self.fix.commands.iter().cloned().collect();
        self.fix.commands.extend(
            commands
                .into_iter()
                .filter(|command| known.insert(command.clone())),
        );
        self
    }

    pub(crate) fn note(mut self, note: Message) -> Self {
        self.fix.note = Some(note);
        self
    }

    pub(crate) fn until(mut self, time: Timestamp) -> Self {
        self.expires = rfc_3339(time);
        self
    }
}
