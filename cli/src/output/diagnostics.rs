//! Prints log messages to standard error, filtered by `SOUVERAIN_LOG` and `-v`.

use std::io::{self, Write};

use operations::{Error, error::redact};
use tracing_subscriber::{EnvFilter, fmt::MakeWriter};

use super::{options::OutputOptions, ui::Ui};

/// Default filter: warnings, except those of:
/// - the DHT, which warns if the node has no peers
/// - yamux, which lets a stranger write a line per stream
/// - fuser, which warns of each optional request that a mount does not implement
/// - sled, whose problems this program reports as errors with a hint
const WARNINGS: &str = "warn,libp2p_kad=error,libp2p_yamux=error,yamux=error,fuser=off,sled=off";

/// Starts logging to standard error. A server also logs its jobs and alerts, as JSON under systemd or with `--json`.
pub(crate) fn start_logging(
    ui: &Ui,
    options: &OutputOptions,
    is_server: bool,
) -> Result<(), Error> {
    let filter = match (std::env::var("SOUVERAIN_LOG"), options.verbose) {
        (Ok(filter), 0) if !filter.is_empty() => EnvFilter::try_new(&filter).map_err(|cause| {
            Error::usage("SOUVERAIN_LOG is not a valid log filter")
                .with_cause(&cause)
                .with_hint("try `SOUVERAIN_LOG=info` or `SOUVERAIN_LOG=souverain_agent=debug`")
        })?,
        (_, 0) if is_server => EnvFilter::new(format!(
            "{WARNINGS},souverain_serve=info,souverain_fleet=info"
        )),
        (_, 0) => EnvFilter::new(WARNINGS),
        (_, 1) => EnvFilter::new(format!(
            "{WARNINGS},souverain=info,souverain_agent=info,souverain_store=info"
        )),
        (_, 2) => {
            EnvFilter::new("info,souverain=debug,souverain_agent=debug,souverain_store=debug")
        }
        _ => EnvFilter::new("trace"),
    };
    let subscriber = tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_ansi(ui.color_on_stderr())
        .with_writer(LogWriter { ui: ui.clone() });
    match is_server && (ui.is_json() || std::env::var_os("JOURNAL_STREAM").is_some()) {
        true => subscriber
            .json()
            .flatten_event(true)
            .with_span_list(false)
            .init(),
        false => subscriber.init(),
    }
    Ok(())
}

/// Writes log lines without damaging the progress bars, and removes passwords from the arguments.
struct LogWriter {
    ui: Ui,
}

impl<'a> MakeWriter<'a> for LogWriter {
    type Writer = Line<'a>;

    fn make_writer(&'a self) -> Line<'a> {
        Line { ui: &self.ui }
    }
}

struct Line<'a> {
    ui: &'a Ui,
}

impl Write for Line<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let line = redact(String::from_utf8_lossy(bytes).into_owned());
        self.ui.write_stderr(line.as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
