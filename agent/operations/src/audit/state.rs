//! Records what only a person can say.

use audit::{
    Status,
    statement::{Claim, QUESTIONS, Statement},
};
use common::{Error, Session, input::nearest, text::Printable};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{federation::Federation, home::Home, places};

use super::{inputs, open_home, place::holder_name};

/// Maximum length of a name or an answer, in characters.
const TEXT_LEN_MAX: usize = 2000;

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct DeletedOptions {
    /// Holder, as the audit names it
    #[arg(value_name = "HOLDER")]
    pub holder: String,
    /// Name of the person who knows that the copies are deleted
    #[arg(long, value_name = "NAME", value_parser = parse_text)]
    pub by: String,
}

impl DeletedOptions {
    pub fn new(holder: impl Into<String>, by: impl Into<String>) -> Self {
        Self {
            holder: holder.into(),
            by: by.into(),
        }
    }
}

/// Signed statement that the log names.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Stated {
    pub digest: String,
    #[serde(flatten)]
    pub statement: Statement,
}

/// Records the answer of a person to one of [`QUESTIONS`].
pub fn answer(
    session: &Session,
    question: String,
    answer: &str,
    by: &str,
) -> Result<Stated, Error> {
    if !QUESTIONS.contains(&question.as_str()) {
        return Err(Error::usage(format!(
            "there is no question {}",
            Printable(&question)
        )));
    }
    let answer = parse_text(answer).map_err(Error::usage)?;
    let claim = Claim::Answer { question, answer };
    session.logged(|| record(session, &open_home(session)?, claim, by))
}

/// Records that a holder has deleted its copies. Fails if the log names no copy there.
pub fn deleted(session: &Session, options: &DeletedOptions) -> Result<Stated, Error> {
    let home = &open_home(session)?;
    let holder = places::canonical(
        &holder_name(&options.holder),
        &Federation::load(home.path())?,
    );
    let known = audit::holders(&inputs(session, home, false)?)?;
    if holder.is_empty()
        || !known
            .iter()
            .any(|known| std::path::Path::new(known).starts_with(&holder))
    {
        let error = Error::usage(format!(
            "the log names no copy at {}",
            Printable(&options.holder)
        ));
        return Err(match nearest(&holder, known.iter().map(String::as_str)) {
            Some(meant) => error.with_hint(format!("did you mean `{}`?", Printable(meant))),
            None => error.with_hint(
                "`souverain audit --json` lists the holders in the evidence of `places-holders`",
            ),
        });
    }
    session.logged(|| record(session, home, Claim::Deleted { holder }, &options.by))
}

/// Returns the questions that have no valid answer.
pub fn unanswered(session: &Session) -> Result<Vec<String>, Error> {
    let home = &open_home(session)?;
    let mut inputs = inputs(session, home, false)?;
    // Only this home has the answers.
    inputs.tenants.homes.clear();
    let report = audit::audit(&inputs)?;
    let open = report
        .with_status(Status::NotChecked)
        .filter_map(|finding| finding.check.strip_prefix("statement-"));
    Ok(open.map(str::to_owned).collect())
}

fn record(session: &Session, home: &Home, claim: Claim, by: &str) -> Result<Stated, Error> {
    let by = parse_text(by).map_err(Error::usage)?;
    session.log_entry.begin(home, Action::AUDIT_STATE)?;
    let statement = Statement {
        claim,
        by,
        date: session.now(),
    };
    let digest = statement.store(home)?;
    session.log_entry.add_subject(&digest);
    session.log_entry.record_before_publishing()?;
    Ok(Stated {
        digest: digest.to_string(),
        statement,
    })
}

/// Checks a name or an answer, and joins its words with single spaces.
pub fn parse_text(text: &str) -> Result<String, String> {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match text.as_str() {
        "NAME" | "OPERATOR" | "TEXT" => {
            Err("replace the word in capitals with your own text".to_owned())
        }
        _ if (1..=TEXT_LEN_MAX).contains(&text.chars().count()) => Ok(text),
        _ => Err(format!("the text must have 1 to {TEXT_LEN_MAX} characters")),
    }
}
