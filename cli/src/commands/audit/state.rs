//! `souverain audit state`: asks what only a person can say.

use std::io::{self, IsTerminal};

use audit::statement::{Claim, QUESTIONS, Statement};
use clap::builder::PossibleValuesParser;
use operations::{
    Error,
    audit::{
        LanguageOption,
        state::{self, Stated, parse_text},
    },
    text::Printable,
};

use crate::context::Context;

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

impl AnswerArgs {
    pub(super) fn run(self, context: &Context) -> Result<(), Error> {
        // Ask nothing if there is no home for the answers.
        context.open_home()?;
        if let (Some(question), Some(answer), Some(by)) =
            (self.question.clone(), self.answer, &self.by)
        {
            return print(context, &state::answer(context, question, &answer, by)?);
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
            .map_or_else(|| state::unanswered(context), |question| Ok(vec![question]))?;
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
                print(context, &state::answer(context, question, &answer, &by)?)?;
            }
        }
        Ok(())
    }
}

pub(super) fn print(context: &Context, stated: &Stated) -> Result<(), Error> {
    let Statement { claim, by, .. } = &stated.statement;
    let text = match claim {
        Claim::Answer { question, .. } => {
            format!("stated by {}: the answer to `{question}`", Printable(by))
        }
        Claim::Deleted { holder } => format!(
            "stated by {}: {} has deleted its copies",
            Printable(by),
            context.label(holder)
        ),
    };
    context.ui.print_result("statement", stated, text)
}
