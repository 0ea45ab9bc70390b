//! Writes the files of an audit. They replace only files of earlier audits.

use std::{
    io::Write,
    path::{Path, PathBuf},
};

use audit::{
    RecordedAudit,
    output::{html, oscal, page::Page},
    text::Language,
};
use common::{Error, output_file::OutputFile};
use snapshot::home::Home;

const RESULTS_START: &str = "{\n  \"assessment-results\": {";
const ENVELOPE_START: &str = "{\n  \"payload\": \"";

pub(super) struct ReportFiles {
    /// Path of the results, their file, and the file of their envelope.
    oscal: Option<(PathBuf, OutputFile, OutputFile)>,
    html: Option<OutputFile>,
}

impl ReportFiles {
    pub(super) fn create(results: Option<&Path>, report: Option<&Path>) -> Result<Self, Error> {
        let absolute = |path: &Path| std::path::absolute(path).ok();
        let mut taken = results
            .into_iter()
            .flat_map(|path| [path.to_owned(), oscal::envelope_path(path)]);
        if taken.any(|path| report.is_some_and(|report| absolute(report) == absolute(&path))) {
            return Err(Error::usage("`--oscal` and `--html` name the same file")
                .with_hint("pass two paths"));
        }
        let oscal = results.map(|path| -> Result<_, Error> {
            let (results, envelope) = (
                create(path, RESULTS_START)?,
                create(&oscal::envelope_path(path), ENVELOPE_START)?,
            );
            Ok((path.to_owned(), results, envelope))
        });
        Ok(Self {
            oscal: oscal.transpose()?,
            html: report.map(|path| create(path, html::START)).transpose()?,
        })
    }

    pub(super) fn publish(
        self,
        home: &Home,
        audit: &RecordedAudit,
        language: Language,
    ) -> Result<(), Error> {
        let (mut name, mut files) = (None, Vec::new());
        if let Some((path, results_file, envelope_file)) = self.oscal {
            let results = audit.oscal(home)?;
            let name = name.insert(
                path.file_name()
                    .unwrap_or_default()
                    .to_string_lossy()
                    .into_owned(),
            );
            files.push((envelope_file, oscal::sign(&results, name, home.node_key())));
            files.push((results_file, format!("{results:#}\n").into_bytes()));
        }
        if let Some(file) = self.html {
            let mut pages = [Language::English, Language::French]
                .map(|language| Page::new(audit, name.as_deref(), language));
            pages.sort_by_key(|page| page.language != language);
            files.push((file, html::render(&pages).into_bytes()));
        }
        // Write everything first: on a full disk, the earlier files must stay together.
        for (file, content) in &mut files {
            file.writer().write_all(content)?;
            file.sync()?;
        }
        files.into_iter().try_for_each(|(file, _)| file.publish())
    }
}

/// Creates a file that replaces an existing one only if that begins with `start`.
fn create(path: &Path, start: &str) -> Result<OutputFile, Error> {
    if path == Path::new("-") {
        return Err(Error::usage("cannot write a report to standard output")
            .with_hint("pass the path of a file, or use `--json`"));
    }
    OutputFile::replacing_own(path, start)
}
