//! `souverain audit state` and `audit deleted`: record what only a person can say.

use std::io::{self, IsTerminal};

use audit::{
    Status,
    statement::{Claim, QUESTIONS, Statement},
};
use clap::builder::PossibleValuesParser;
use operations::{Error, input::nearest, text::Printable};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{federation::Federation, home::Home, places};

use super::{LanguageOption, inputs, place::holder_name};
use crate::context::Context;

/// Maximum length of a name or an answer, in characters.
const TEXT_LEN_MAX: usize = 2000;

/// Answer the questions that no program can answer
///
/// Without a QUESTION, asks those that have no valid answer. The node signs each answer, and the log dates it. Audits show it as
/// "stated" until it expires, by default after a year.
#[derive(Debug, clap::Args)]
pub(super) struct AnswerArgs {
    /// Question to answer
    #[arg(value_name = "QUESTION", value_parser = PossibleValuesParser::new(QUESTIONS))]
    question: Option<String>,
    /// Name of the person who answers
    #[arg(long, value_name = "NAME", value_parser = parse_text)]
    by: Option<String>,
    /// Answer to the question
    #[arg(long, value_name = "TEXT", value_parser = parse_text, requires_all = ["question", "by"])]
    answer: Option<String>,
    #[command(flatten)]
    language: LanguageOption,
}

/// State that a holder has deleted its copies
///
/// This deletes nothing. Later audits leave out the copies that the holder got until now, and show your statement instead. A peer
/// that can still fetch a snapshot remains a holder.
#[derive(Debug, clap::Args)]
pub(super) struct DeletedArgs {
    /// Holder, as the audit names it
    #[arg(value_name = "HOLDER")]
    holder: String,
    /// Name of the person who knows that the copies are deleted
    #[arg(long, value_name = "NAME", value_parser = parse_text)]
    by: String,
}

#[derive(Serialize)]
struct JsonStatement<'a> {
    digest: String,
    #[serde(flatten)]
    statement: &'a Statement,
}

impl AnswerArgs {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), Error> {
        if let (Some(question), Some(answer), Some(by)) =
            (self.question.clone(), self.answer, &self.by)
        {
            return record(context, home, Claim::Answer { question, answer }, by);
        }
        if !io::stdin().is_terminal() {
            return Err(
                Error::usage("cannot ask questions without a terminal").with_hint(format!(
                    "pass `QUESTION --by NAME --answer TEXT`; the questions are {}",
                    QUESTIONS.join(", ")
                )),
            );
        }
        let questions = self
            .question
            .map_or_else(|| unanswered(context, home), |question| Ok(vec![question]))?;
        if questions.is_empty() {
            context.note("all questions have valid answers; name a question to answer it again");
            return Ok(());
        }
        let (language, prompt) = (self.language.get(), context.reporter.prompt());
        let ask = |key: &str| {
            prompt
                .text(&language.say(key))
                .filter(|answer| !answer.trim().is_empty())
                .map(|answer| parse_text(&answer).map_err(Error::usage))
        };
        let by = self.by.map(Ok).or_else(|| ask("question.name"));
        let by = by.ok_or_else(|| Error::usage("a statement needs the name of a person"))??;
        for question in questions {
            prompt.message(&language.say(&format!("question.{question}")));
            let answer = ask("question.answer");
            context.stop_if_interrupted()?;
            if let Some(answer) = answer.transpose()? {
                record(context, home, Claim::Answer { question, answer }, &by)?;
            }
        }
        Ok(())
    }
}

impl DeletedArgs {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), Error> {
        let holder = places::canonical(&holder_name(&self.holder), &Federation::load(home.path())?);
        let known = audit::holders(&inputs(context, home)?)?;
        if holder.is_empty()
            || !known
                .iter()
                .any(|known| std::path::Path::new(known).starts_with(&holder))
        {
            let error = Error::usage(format!(
                "the log names no copy at {}",
                Printable(&self.holder)
            ));
            return Err(match nearest(&holder, known.iter().map(String::as_str)) {
                Some(meant) => error.with_hint(format!("did you mean `{}`?", Printable(meant))),
                None => error.with_hint("`souverain audit --json` lists the holders in the evidence of `places-holders`"),
            });
        }
        record(context, home, Claim::Deleted { holder }, &self.by)
    }
}

fn unanswered(context: &Context, home: &Home) -> Result<Vec<String>, Error> {
    let report = audit::audit(&inputs(context, home)?)?;
    let open = report
        .with_status(Status::NotChecked)
        .filter_map(|finding| finding.check.strip_prefix("statement-"));
    Ok(open.map(str::to_owned).collect())
}

fn record(context: &Context, home: &Home, claim: Claim, by: &str) -> Result<(), Error> {
    context.log_entry.begin(home, Action::AUDIT_STATE)?;
    let text = match &claim {
        Claim::Answer { question, .. } => {
            format!("stated by {}: the answer to `{question}`", Printable(by))
        }
        Claim::Deleted { holder } => format!(
            "stated by {}: {} has deleted its copies",
            Printable(by),
            context.label(holder)
        ),
    };
    let statement = Statement {
        claim,
        by: by.to_owned(),
        date: context.now(),
    };
    let digest = statement.store(home)?;
    context.log_entry.add_subject(&digest);
    context.log_entry.record_before_publishing()?;
    let stated = JsonStatement {
        digest: digest.to_string(),
        statement: &statement,
    };
    context.ui.print_result("statement", &stated, text)
}

pub(super) fn parse_text(text: &str) -> Result<String, String> {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    match text.as_str() {
        "NAME" | "OPERATOR" | "TEXT" => {
            Err("replace the word in capitals with your own text".to_owned())
        }
        _ if (1..=TEXT_LEN_MAX).contains(&text.chars().count()) => Ok(text),
        _ => Err(format!("the text must have 1 to {TEXT_LEN_MAX} characters")),
    }
}
