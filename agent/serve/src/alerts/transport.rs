//! Sends one alert. Errors are texts without URLs and secrets.

use std::{
    error::Error,
    io::{Seek, Write},
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use lettre::{Transport as _, message::header::ContentType};
use secrecy::ExposeSecret;
use serde_json::json;
use snapshot::keys::secret_file;
use system::{
    files,
    processes::{self, CommandExt, Ending},
};

use super::{
    Incident,
    mail::{envelope, hello_name, mailer},
    webhook::{self, Webhook},
};
use crate::config::Transport;

const TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

type Result<T, E = Box<dyn Error>> = std::result::Result<T, E>;

pub(super) fn name(transport: &Transport) -> &'static str {
    match transport {
        Transport::Webhook { .. } => "webhook",
        Transport::Slack { .. } => "slack",
        Transport::Email { .. } => "email",
        Transport::Command { .. } => "command",
    }
}

/// Checks the settings and the secret of a channel, without the network.
pub(crate) fn check(transport: &Transport) -> Result<(), String> {
    let checked = || -> Result<()> {
        match transport {
            Transport::Webhook {
                url,
                secret_file,
                allow_private,
            } => Webhook::new(url, *allow_private)
                .and(webhook::read_key(secret_file))
                .map(drop),
            Transport::Slack {
                url_file,
                allow_private,
            } => {
                Webhook::new(secret_file::read(url_file)?.expose_secret(), *allow_private).map(drop)
            }
            Transport::Email {
                url,
                from,
                to,
                user,
                password_file,
            } => {
                envelope(from, to)?.body(String::new())?;
                mailer(url, user.as_deref(), password_file.as_deref()).map(drop)
            }
            Transport::Command { run } => run
                .first()
                .filter(|program| !program.contains('/') || Path::new(program).is_file())
                .map(drop)
                .ok_or("`run` names no program".into()),
        }
    };
    checked().map_err(|error| describe(&*error))
}

pub(super) fn send(transport: &Transport, id: &str, incident: &Incident) -> Result<(), String> {
    let kind = incident
        .ended
        .map_or("incident.began", |_| "incident.ended");
    let event = json!({ "type": kind, "timestamp": incident.ended.unwrap_or(incident.began), "title": incident.title(), "data": incident }).to_string();
    let sent =
        || -> Result<()> {
            match transport {
                Transport::Webhook {
                    url,
                    secret_file,
                    allow_private,
                } => {
                    let headers = webhook::sign(&webhook::read_key(secret_file)?, id, &event);
                    Webhook::new(url, *allow_private)?.post(&headers, event, TIMEOUT)
                }
                Transport::Slack {
                    url_file,
                    allow_private,
                } => {
                    // The name of a file must not become a link or a mention.
                    let text = incident
                        .text()
                        .replace('&', "&amp;")
                        .replace('<', "&lt;")
                        .replace('>', "&gt;");
                    Webhook::new(secret_file::read(url_file)?.expose_secret(), *allow_private)?
                        .post(&[], json!({ "text": text }).to_string(), TIMEOUT)
                }
                Transport::Email {
                    url,
                    from,
                    to,
                    user,
                    password_file,
                } => {
                    let message = envelope(from, to)?
                        .subject(format!("[Souverain] {}", incident.title()))
                        .message_id(Some(format!("<{id}@souverain>")));
                    let mailer = mailer(url, user.as_deref(), password_file.as_deref())?;
                    mailer
                        .hello_name(hello_name(url)?)
                        .timeout(Some(TIMEOUT))
                        .build()
                        .send(
                            &message
                                .header(ContentType::TEXT_PLAIN)
                                .body(incident.text())?,
                        )?;
                    Ok(())
                }
                Transport::Command { run } => execute(run, &event),
            }
        };
    sent().map_err(|error| describe(&*error))
}

/// Runs a program with one line as its standard input.
fn execute(words: &[String], line: &str) -> Result<()> {
    let (program, arguments) = words.split_first().ok_or("`run` names no program")?;
    // Unlike a pipe, a file never blocks its writer.
    let mut input = files::in_memory("alert")?;
    writeln!(input, "{line}").and_then(|()| input.rewind())?;
    let mut child = connectors::state_database::withhold(&mut Command::new(program))
        .args(arguments)
        .stdin(input)
        .stdout(Stdio::null())
        .in_own_group()
        .spawn()?;
    let deadline = Instant::now() + TIMEOUT;
    while child.try_wait()?.is_none() {
        if Instant::now() > deadline {
            processes::end_group(child.id(), Ending::Kill)?;
        }
        thread::sleep(POLL_INTERVAL);
    }
    match child.wait()? {
        status if status.success() => Ok(()),
        status => Err(format!(
            "the program failed, or took more than {} s: {status}",
            TIMEOUT.as_secs()
        )
        .into()),
    }
}

fn describe(error: &dyn Error) -> String {
    let causes = std::iter::successors(error.source(), |&error| error.source());
    let text = causes
        .map(ToString::to_string)
        .fold(error.to_string(), |text, cause| {
            if text.contains(&cause) {
                text
            } else {
                format!("{text}: {cause}")
            }
        });
    network::web::printable(&text)
}
