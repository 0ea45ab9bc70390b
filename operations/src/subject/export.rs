//! `souverain subject export`: writes the data of one person.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use operations::{Error, input::passphrase, output_file::OutputFile, text::Printable};
use privacy::subject::{Language, PersonalData, Register, Scope};
use protocol::log::entry::Action;
use serde::Serialize;
use snapshot::{disk::deletion::refuse_home, home::Home, keys::RecipientSet};

use super::{PersonOptions, log_requests, rows, warn_of_gaps};
use crate::{commands::dump::print_cautions, context::Context};

/// Export the data of one person, and print the path of the result
///
/// The result is a directory with a page to read (index.html), the rows as JSON and as CSV or xlsx, and a description of the fields. If it
/// is encrypted, it is a tar archive that `age -d` decrypts. Secrets are left out. The open requests of the person for this export
/// are closed, if it is complete.
#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:\n  \
    souverain subject export alice@example.org\n  \
    souverain subject export alice@example.org --tenant tenant_id=42 --files 'uploads/{attachments.path}'\n  \
    souverain subject export users.id=7 --portable --to age1… --output alice.tar.age")]
pub(crate) struct Args {
    #[command(flatten)]
    person: PersonOptions,
    /// Export only the data that the person provided
    #[arg(long)]
    portable: bool,
    /// Write to this new directory, or file if encrypted [default: personal-data-N or personal-data-N.tar.age, after the request]
    #[arg(long, short = 'o', value_name = "PATH")]
    output: Option<PathBuf>,
    /// Write the tables in this format
    #[arg(long, value_name = "FORMAT", value_enum, default_value = "csv")]
    format: Format,
    /// Write the page in this language [default: that in the person's rows, or else en]
    #[arg(long, value_name = "en|fr", value_parser = |text: &str| Language::of(text).ok_or("neither en nor fr"))]
    language: Option<Language>,
    /// Encrypt only to this recipient, as for `souverain export`; can be repeated
    #[arg(long, value_name = "RECIPIENT")]
    to: Vec<String>,
    /// Encrypt to a passphrase, from SOUVERAIN_PASSPHRASE or the prompt
    #[arg(long, conflicts_with = "to")]
    passphrase: bool,
    /// Encrypt to the passphrase in the first line of this file
    #[arg(long, value_name = "FILE", conflicts_with = "to")]
    passphrase_file: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Format {
    /// A file for each table; a text that looks like a formula gets a leading apostrophe
    Csv,
    /// A workbook for each database, with a sheet for each table, typed cells, and no formulas
    Xlsx,
}

#[derive(Serialize)]
struct Count<'a> {
    database: &'a str,
    table: &'a str,
    rows: usize,
}

#[derive(Serialize)]
struct Exported<'a> {
    path: &'a Path,
    encrypted: bool,
    requests: &'a [u64],
    closed: bool,
    files: usize,
    /// Columns whose secrets are left out.
    secrets: Vec<String>,
}

impl Args {
    pub(super) fn run(self, context: &Context, home: &Home) -> Result<(), Error> {
        let (maps, who, recipients) = (
            self.person.maps(home)?,
            &self.person.who,
            self.recipients(context)?,
        );
        let scope = if self.portable {
            Scope::Provided
        } else {
            Scope::All
        };
        let tenants = self.person.tenants();
        context.log_entry.begin(home, Action::SUBJECT_EXPORT)?;
        let bar = context.step("searching");
        let mut data = PersonalData::collect(
            self.person.inquiry(&maps, &tenants),
            scope,
            &context.progress,
        )?;
        drop(bar);
        data.warnings
            .iter()
            .try_for_each(|warning| context.ui.warn(Printable(warning)))?;
        if !data.is_known {
            return Err(Error::failed("no database has a row of this person").with_hint(
                "check the spelling and the maps; if you hold no data, tell the person, and run `souverain subject requests close ID`",
            ));
        }
        if self.format == Format::Xlsx {
            print_cautions(context, &data.make_workbooks()?);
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
        log_requests(context, &requests);
        let exported = Exported {
            path: &path,
            encrypted: recipients.is_some(),
            requests: &requests,
            closed: data.gaps.is_empty(),
            files: data.file_count(),
            secrets: data.secrets(),
        };
        context
            .log_entry
            .record_printed(print(context, &data, &exported))
    }

    fn recipients(&self, context: &Context) -> Result<Option<RecipientSet>, Error> {
        Ok(if self.passphrase || self.passphrase_file.is_some() {
            Some(RecipientSet::passphrase(passphrase::choose(
                self.passphrase_file.as_deref(),
                &context.reporter,
            )?))
        } else if self.to.is_empty() {
            None
        } else {
            Some(
                context
                    .recipients(&self.to)?
                    .with_prompt(context.reporter.prompt()),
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
            .with_hint("pass another path with `--output`"));
    }
    Ok(data.write_directory(language, path)?)
}

fn print(context: &Context, data: &PersonalData, exported: &Exported<'_>) -> Result<(), Error> {
    let ui = &context.ui;
    for (database, table, count) in data.counts() {
        match ui.is_json() {
            true => ui.print_object(
                "subject_table",
                &Count {
                    database,
                    table,
                    rows: count,
                },
            )?,
            false => ui.note(Printable(&format!(
                "{database}/{table}: {}",
                rows(count as u64)
            ))),
        }
    }
    if exported.files > 0 {
        ui.note(format!("files: {}", exported.files));
    }
    if !exported.secrets.is_empty() {
        ui.note(Printable(&format!(
            "secrets that are left out: {}",
            exported.secrets.join(", ")
        )));
    }
    warn_of_gaps(context, exported.requests, &data.gaps)?;
    if !exported.encrypted {
        ui.note("the files are not encrypted: delete them when the person has them");
    }
    ui.print_result("subject_export", exported, exported.path.display())
}
