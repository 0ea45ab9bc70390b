//! Writes the register: the public description of the tables, files and formats that tenants get.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use audit::{
    output::register::{HTML_START, MARKDOWN_START},
    register::{JSON_START, Offer, Register, Table},
};
use common::{
    Error, Session,
    output_file::{OutputFile, cannot_write},
};
use operator::plan::{self, Plan};
use owners::tenant::FilePattern;
use protocol::log::entry::{Action, Outcome};
use serde::{Deserialize, Serialize};
use snapshot::home::Home;

#[derive(Clone, Debug, Default, clap::Args)]
#[non_exhaustive]
pub struct Options {
    /// File to write; replaces an earlier register [default: standard output]
    #[arg(value_name = "FILE")]
    pub file: Option<PathBuf>,
    /// Form of the register [default: by the ending of FILE, or markdown]
    #[arg(long, value_enum)]
    pub format: Option<Format>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Format {
    #[default]
    Markdown,
    Html,
    Json,
}

#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Report {
    /// Digest of the register in JSON, which the log entry names.
    pub digest: String,
    pub plans: usize,
    pub tables: usize,
    /// `None` if the caller has to show `text`.
    pub path: Option<PathBuf>,
    #[serde(skip)]
    pub text: String,
}

/// Describes the databases of all plans with `each-tenant`, and records the register in the log.
pub fn run(session: &Session, options: &Options) -> Result<Report, Error> {
    let home = session.open_home()?;
    let mut plans = plan::read(home.path())?;
    plans.retain(Plan::delivers);
    if plans.is_empty() {
        return Err(Error::failed("no plan of this home delivers to tenants")
            .with_hint("add one with `souverain plan add NAME DATABASE --each-tenant COLUMN`"));
    }
    let path = options.file.clone().filter(|path| path != Path::new("-"));
    let format = (options.format).unwrap_or_else(|| Format::of(path.as_deref()));
    let file = (path.as_deref())
        .map(|path| OutputFile::replacing_own(path, format.start()))
        .transpose()?;
    let offers = plans.iter().map(|plan| offer(session, plan));
    let register = Register::new(session.now(), offers.collect::<Result<_, _>>()?);
    let text = format.render(&register);
    session.logged(|| {
        session.log_entry.begin(&home, Action::REGISTER)?;
        let digest = register.store(&home)?;
        session.log_entry.add_subject(&digest);
        // First the file: the audit must not pass because of a register that nobody got.
        if let Some((mut file, path)) = file.zip(path.as_deref()) {
            let written = file.writer().write_all(text.as_bytes());
            written.map_err(|cause| cannot_write(path, &cause))?;
            file.publish()?;
        }
        session.log_entry.record_success()?;
        Ok(Report {
            digest: digest.to_string(),
            plans: plans.len(),
            tables: register.plans.iter().map(|plan| plan.tables.len()).sum(),
            path,
            text,
        })
    })
}

/// Returns the last register that the log names, and opens no database.
pub fn current(home: &Home, format: Format) -> Result<Option<String>, Error> {
    let digest = tlog::pick_newest(home, &Action::REGISTER, |fields| {
        (fields.subject.first().copied()).filter(|_| fields.outcome == Outcome::Ok)
    })?;
    let register = digest.map(|digest| Register::read(home, &digest));
    Ok(register.transpose()?.map(|found| format.render(&found)))
}

/// Returns the tables that the last run of a plan found. The next run replaces a damaged file, so it counts as none.
pub(crate) fn delivered_tables(home: &Path, plan: &str) -> Result<Option<Vec<Table>>, Error> {
    let path = plan::state::path(home, plan, "tables");
    match fs::read(&path) {
        Ok(bytes) => Ok(serde_json::from_slice(&bytes).ok()),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(cause) => Err(Error::cannot_read(&path, &cause)),
    }
}

fn offer(session: &Session, plan: &Plan) -> Result<Offer, Error> {
    let tables = plan.exportable_tables(session)?.into_iter();
    let tables = tables.map(|table| Table {
        name: table.name,
        columns: table.columns,
        rows: table.rows.to_owned(),
        withheld_columns: table.withheld_columns,
    });
    let files = plan.export.tenant.all_file_patterns()?;
    Ok(Offer {
        name: plan.name.clone(),
        tables: tables.collect(),
        files: files.iter().map(public_pattern).collect(),
    })
}

/// Returns a pattern without the directories above its last fixed one, which describe only the server.
fn public_pattern(pattern: &FilePattern) -> String {
    let (text, directory) = (PathBuf::from(pattern.as_str()), pattern.directory());
    let short = (directory.parent()).and_then(|parent| text.strip_prefix(parent).ok());
    short.unwrap_or(&text).display().to_string()
}

impl Format {
    fn of(path: Option<&Path>) -> Self {
        let ending = path.and_then(Path::extension).unwrap_or_default();
        match ending.to_ascii_lowercase().to_str() {
            Some("html" | "htm") => Self::Html,
            Some("json") => Self::Json,
            _ => Self::Markdown,
        }
    }

    fn start(self) -> &'static str {
        match self {
            Self::Markdown => MARKDOWN_START,
            Self::Html => HTML_START,
            Self::Json => JSON_START,
        }
    }

    fn render(self, register: &Register) -> String {
        match self {
            Self::Markdown => register.to_markdown(),
            Self::Html => register.to_html(),
            Self::Json => register.to_json(),
        }
    }
}
