//! The message with which the server starts a job, and the options that the job reads from it.

use std::{io::Read, path::Path};

use operations::{
    Error, anonymize, export, forget,
    input::secrets::has_key,
    log::{archive, prove},
    pin, prune, pull, run,
    settings::{InvalidOption, Settings, read},
    share,
    subject::relayed,
    verify,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use snapshot::{
    disk::staging::{self, StagingLock},
    location,
};

/// Maximum size of a message in bytes.
const SIZE_MAX: usize = 1 << 20;

/// Use case of a job, with its options.
#[derive(Debug)]
pub enum Work {
    Export(Box<export::Options>),
    Run(run::Options),
    Verify(verify::Options),
    Pull(pull::Options),
    Share(share::Options),
    Pin(pin::Options),
    Forget(forget::Options),
    Prune(prune::Options),
    Anonymize(anonymize::Options),
    Subject(Box<relayed::Options>),
    Prove(prove::Options),
    ArchiveLog(archive::Options),
    Audit,
    Preview(Box<export::Options>),
}

/// Standard input of a job, in JSON.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Message {
    pub(crate) command: String,
    /// Hosted tenants that a verification includes. By default, a job stays in its home.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) hosted: Option<verify::TenantChoice>,
    /// Options of the use case, by name.
    #[serde(flatten)]
    pub(crate) settings: Settings,
}

impl Work {
    /// Reads a message of the server. The locks keep the job from deleting a staging directory with a file that it names.
    pub fn read(input: impl Read) -> Result<(Self, Vec<StagingLock>), Error> {
        let message = Message::read(input)?;
        let work = message.work()?;
        let locks = message
            .texts()
            .map(Path::new)
            .flat_map(staging::lock_around);
        Ok((work, locks.collect()))
    }

    fn check(&self) -> Result<(), InvalidOption> {
        match self {
            Self::Export(options) | Self::Preview(options) => options.check(),
            Self::Verify(options) => options.check(),
            Self::Forget(options) => options.check(),
            Self::Anonymize(options) => options.check(),
            _ => Ok(()),
        }
    }
}

impl Message {
    pub(crate) fn read(input: impl Read) -> Result<Self, Error> {
        serde_json::from_str(&protocol::text::read(input, SIZE_MAX)?)
            .map_err(|cause| Error::usage("cannot read the request of the job").with_cause(&cause))
    }

    fn texts(&self) -> impl Iterator<Item = &str> {
        let values = self.settings.values().flat_map(|value| match value {
            Value::Array(items) => items.as_slice(),
            value => std::slice::from_ref(value),
        });
        values.filter_map(Value::as_str)
    }

    /// Fails if a value is wrong or secret, or if options do not fit together.
    pub(crate) fn work(&self) -> Result<Work, Error> {
        // The server stores the values, and errors and the log repeat them.
        if (self.texts()).any(|text| has_key(text.as_ref()) || location::has_password(text)) {
            return Err(Error::usage(
                "an option of the job contains a secret key or a password",
            ));
        }
        let settings = &self.settings;
        let work = match self.command.as_str() {
            "export" => Work::Export(read(settings)?),
            "run" => Work::Run(read(settings)?),
            "verify" => {
                let mut options: verify::Options = read(settings)?;
                options.tenants = self.hosted.clone().unwrap_or(verify::TenantChoice::None);
                Work::Verify(options)
            }
            "pull" => Work::Pull(read(settings)?),
            "share" => Work::Share(read(settings)?),
            "pin" => Work::Pin(read(settings)?),
            "forget" => Work::Forget(read(settings)?),
            "prune" => Work::Prune(read(settings)?),
            "anonymize" => Work::Anonymize(read(settings)?),
            // The error of the decoder could quote the person.
            "subject" => (settings.get("options"))
                .and_then(|options| Deserialize::deserialize(options).ok())
                .map(Work::Subject)
                .ok_or_else(|| Error::usage("cannot read the request of the person"))?,
            "prove" => Work::Prove(read(settings)?),
            "archive_log" => Work::ArchiveLog(read(settings)?),
            "audit" => Work::Audit,
            "preview" => Work::Preview(read(settings)?),
            _ => return Err(Error::usage("the command of the job is unknown")),
        };
        work.check()?;
        Ok(work)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn refuses_secrets_without_repeating_them() {
        let read = |pattern: &str| {
            let message = json!({"command": "export", "sources": ["a"], "exclude": [pattern]});
            Work::read(message.to_string().as_bytes())
        };
        assert!(read("hunter2").is_ok());
        for secret in ["postgres://me:hunter2@db/shop", "PRIVATE+KEY+log+hunter2"] {
            let error = format!("{:?}", read(secret).err());
            assert!(
                error.contains("a password") && !error.contains("hunter2"),
                "{error}"
            );
        }
    }
}
