//! Writes the data of one person, and closes the requests that this answers.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use common::{
    Error, ErrorCode, Session, input::passphrase, output_file::OutputFile,
    plain_files::warn_of_cautions, privacy_files::Xlsx, text::Printable,
};
pub use persons::Language;
use persons::{PersonalData, Register, Scope};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{disk::deletion::refuse_home, keys::RecipientSet};

use super::{PersonOptions, Search, Who, log_requests, warn_of_all, warn_of_gaps};

#[derive(Clone, Debug, clap::Args)]
#[non_exhaustive]
pub struct Options {
    #[command(flatten)]
    pub person: PersonOptions,
    /// Export only the data that the person provided
    #[arg(long)]
    pub portable: bool,
    /// Write to this new directory, or file if encrypted [default: personal-data-N or personal-data-N.tar.age, after the request]
    #[arg(long, short = 'o', value_name = "PATH")]
    pub output: Option<PathBuf>,
    /// Write the tables in this format
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "csv")]
    pub format: Format,
    /// Write the page in this language [default: that in the person's rows, or else en]
    #[arg(long, value_name = "en|fr", value_parser = |text: &str| Language::of(text).ok_or("neither en nor fr"))]
    pub language: Option<Language>,
    /// Encrypt only to this recipient, as for `souverain export`; can be repeated
    #[arg(long, value_name = "RECIPIENT")]
    pub to: Vec<String>,
    /// Encrypt to a passphrase, from SOUVERAIN_PASSPHRASE or the prompt
    #[arg(long, conflicts_with = "to")]
    pub passphrase: bool,
    /// Encrypt to the passphrase in the first line of this file
    #[arg(long, value_name = "FILE", conflicts_with = "to")]
    pub passphrase_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum Format {
    /// A file for each table; a text that looks like a formula gets a leading apostrophe
    Csv,
    /// A workbook for each database, with a sheet for each table, typed cells, and no formulas
    Xlsx,
}

#[derive(Clone, Copy, Debug, Serialize)]
#[non_exhaustive]
pub struct Count<'a> {
    pub database: &'a str,
    pub table: &'a str,
    pub rows: usize,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    pub path: PathBuf,
    pub encrypted: bool,
    /// Ids of the requests that the export answers.
    pub requests: Vec<u64>,
    /// False if these requests stay open.
    pub closed: bool,
    pub files: usize,
    /// Columns whose secrets are left out.
    pub secrets: Vec<String>,
}

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Event<'a> {
    Table(Count<'a>),
    /// The result, before the log gets its entry.
    Written(&'a Report),
}

type OnEvent<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<(), Error>;

pub fn run(session: &Session, options: &Options, on_event: OnEvent<'_>) -> Result<Report, Error> {
    session.logged(|| options.export(session, on_event))
}

impl Options {
    /// Returns the options to write all data of a person into a new directory, without encryption.
    pub fn new(who: Who) -> Self {
        Self {
            person: PersonOptions::new(who),
            portable: false,
            output: None,
            format: Format::Csv,
            language: None,
            to: Vec::new(),
            passphrase: false,
            passphrase_file: None,
        }
    }

    fn export(&self, session: &Session, on_event: OnEvent<'_>) -> Result<Report, Error> {
        let search = Search::new(session, &self.person)?;
        let (home, who) = (&search.home, &self.person.who);
        let recipients = self.recipients(session)?;
        let scope = if self.portable {
            Scope::Provided
        } else {
            Scope::All
        };
        session.log_entry.begin(home, Action::SUBJECT_EXPORT)?;
        let bar = session.step("searching");
        let mut data = PersonalData::collect(search.inquiry(), scope, &session.progress)?;
        drop(bar);
        warn_of_all(session, &data.warnings)?;
        if !data.is_known {
            return Err(Error::failed("no database has a row of this person").with_code(ErrorCode::NoSuchPerson).with_hint(
                "check the spelling and the maps; if you hold no data, tell the person, and run `souverain subject requests close ID`",
            ));
        }
        warn_of_cautions(session, &data.cautions());
        if self.format == Format::Xlsx {
            warn_of_cautions(session, &data.make_workbooks::<Xlsx>()?);
        }
        let mut register = Register::open(home)?;
        let extension = if recipients.is_some() { ".tar.age" } else { "" };
        let default = format!(
            "personal-data-{}{extension}",
            register.id_to_answer(who, &data)?
        );
        let path = self.output.clone().unwrap_or(default.into());
        write(
            &data,
            self.language.or(data.language).unwrap_or_default(),
            recipients.as_ref(),
            &path,
        )?;
        let requests = register.answer(who, &data)?;
        drop(register);
        log_requests(session, &requests);
        let exported = Report {
            path,
            encrypted: recipients.is_some(),
            requests,
            closed: data.gaps.is_empty(),
            files: data.file_count(),
            secrets: data.secrets(),
        };
        let reported = report(session, &data, &exported, on_event);
        session.log_entry.record_printed(reported)?;
        Ok(exported)
    }

    fn recipients(&self, session: &Session) -> Result<Option<RecipientSet>, Error> {
        Ok(if self.passphrase || self.passphrase_file.is_some() {
            Some(RecipientSet::passphrase(passphrase::choose(
                self.passphrase_file.as_deref(),
                &session.reporter,
            )?))
        } else if self.to.is_empty() {
            None
        } else {
            Some(
                session
                    .recipients(&self.to)?
                    .with_prompt(session.reporter.prompt()),
            )
        })
    }
}

fn write(
    data: &PersonalData,
    language: Language,
    recipients: Option<&RecipientSet>,
    path: &Path,
) -> Result<(), Error> {
    if let Some(recipients) = recipients {
        let mut file = OutputFile::create(path)?;
        file.writer()
            .write_all(&data.encrypt(language, recipients)?)?;
        return file.publish();
    }
    refuse_home(path)?;
    if path.symlink_metadata().is_ok() {
        return Err(Error::failed(format!("{} already exists", path.display()))
            .with_code(ErrorCode::TargetExists)
            .with_hint("pass another path with `--output`"));
    }
    Ok(data.write_directory(language, path)?)
}

fn report(
    session: &Session,
    data: &PersonalData,
    exported: &Report,
    on_event: OnEvent<'_>,
) -> Result<(), Error> {
    for (database, table, rows) in data.counts() {
        on_event(Event::Table(Count {
            database,
            table,
            rows,
        }))?;
    }
    if exported.files > 0 {
        session.note(format!("files: {}", exported.files));
    }
    if !exported.secrets.is_empty() {
        session.note(Printable(&format!(
            "secrets that are left out: {}",
            exported.secrets.join(", ")
        )));
    }
    warn_of_gaps(session, &exported.requests, &data.gaps)?;
    if !exported.encrypted {
        session.note("the files are not encrypted: delete them when the person has them");
    }
    on_event(Event::Written(exported))
}
