//! Chooses one source of credentials for S3.

use std::{fs::File, io::ErrorKind, path::PathBuf};

use super::{CA_BUNDLE, Profiles, endpoint_in, first, read, region_in};
use crate::copies::{Cloud, Environment, StorageError};

const KEY: &str = "AWS_ACCESS_KEY_ID";
const SECRET: &str = "AWS_SECRET_ACCESS_KEY";
const SESSION: &str = "AWS_SESSION_TOKEN";
const TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";
const ROLE: &str = "AWS_ROLE_ARN";
const CONTAINER: &str = "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI";
const POD: &str = "AWS_CONTAINER_CREDENTIALS_FULL_URI";
const POD_TOKEN_FILE: &str = "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE";
const METADATA: &str = "AWS_METADATA_ENDPOINT";
const DEFAULT_PROFILE: &str = "default";

/// Variables with the settings of a profile that stand for them.
const SETTINGS: [(&str, &str); 6] = [
    (KEY, "aws_access_key_id"),
    (SECRET, "aws_secret_access_key"),
    (SESSION, "aws_session_token"),
    (TOKEN_FILE, "web_identity_token_file"),
    (ROLE, "role_arn"),
    ("AWS_ROLE_SESSION_NAME", "role_session_name"),
];
/// Settings of profiles whose credentials only the tools of AWS can get. These do not use the keys of such a profile.
const UNSUPPORTED: [&str; 4] = [
    "source_profile",
    "credential_source",
    "sso_session",
    "sso_start_url",
];

/// Settings of one profile. Those in the file of credentials come first.
struct Profile<'a> {
    name: &'a str,
    credentials: &'a Profiles,
    config: &'a Profiles,
}

/// Returns the profile that variables name, unless they have credentials of their own.
#[must_use]
pub fn profile_in(variables: &Environment) -> Option<String> {
    named_profile(variables).filter(|_| first(variables, &[KEY, TOKEN_FILE]).is_none())
}

/// Uses the first source of which any part is set: keys, a web identity, a named profile, a container, the metadata service, and
/// with `has_defaults` the default profile. `remembered` takes the place of `AWS_PROFILE`.
pub(super) fn complete(
    mut variables: Environment,
    remembered: Option<&str>,
    has_defaults: bool,
) -> Result<Environment, StorageError> {
    let has_own = has_own_credentials(&variables).map_err(|(set, missing)| {
        StorageError::Incomplete(format!("{set} is set, but {missing} is not"))
    })?;
    let named = remembered.map(str::to_owned).or(named_profile(&variables));
    if named.is_none() && (has_own || has_service(&variables)?) {
        return Ok(variables);
    }
    if named.is_none() && !has_defaults {
        return Err(StorageError::NoCredentials(Cloud::S3));
    }
    let profile = Profile {
        name: named.as_deref().unwrap_or(DEFAULT_PROFILE),
        credentials: &load(&variables, "AWS_SHARED_CREDENTIALS_FILE", "credentials")?,
        config: &load(&variables, "AWS_CONFIG_FILE", "config")?,
    };
    profile.add_location(&mut variables);
    // A profile can have only a region.
    if has_own || profile.add_credentials(&mut variables)? {
        return Ok(variables);
    }
    match named.is_some() {
        true if profile.exists() && has_service(&variables)? => Ok(variables),
        true => Err(profile.without_credentials()),
        false => Err(StorageError::NoCredentials(Cloud::S3)),
    }
}

/// Returns the variables of a profile in the file of `--credentials`.
pub(super) fn from_own_file(
    file: &Profiles,
    name: Option<&str>,
) -> Result<Environment, StorageError> {
    let profile = Profile {
        name: name.unwrap_or(DEFAULT_PROFILE),
        credentials: file,
        config: file,
    };
    let mut variables = Environment::default();
    profile.add_location(&mut variables);
    match profile.add_credentials(&mut variables)? {
        true => Ok(variables),
        false => Err(profile.without_credentials()),
    }
}

impl Profile<'_> {
    fn headings(&self) -> Vec<(&Profiles, String)> {
        let mut headings = vec![
            (self.credentials, self.name.to_owned()),
            (self.config, format!("profile {}", self.name)),
        ];
        headings
            .extend((self.name == DEFAULT_PROFILE).then(|| (self.config, self.name.to_owned())));
        headings
    }

    fn exists(&self) -> bool {
        let headings = self.headings();
        headings.iter().any(|(file, heading)| file.has(heading))
    }

    fn get(&self, setting: &str) -> Option<&str> {
        let mut headings = self.headings().into_iter();
        headings.find_map(|(file, heading)| file.get(&heading, setting))
    }

    /// Adds the region, the endpoint and its certificates, unless the variables have them.
    fn add_location(&self, variables: &mut Environment) {
        if let Some(region) = self
            .get("region")
            .filter(|_| region_in(variables).is_none())
        {
            variables.set_default("AWS_REGION", region);
        }
        if let Some(path) = self.get("ca_bundle") {
            variables.set_default(CA_BUNDLE, path);
        }
        let services = self.get("services").map(|name| format!("services {name}"));
        let endpoint = services
            .and_then(|heading| self.config.get(&heading, "s3.endpoint_url"))
            .or(self.get("s3.endpoint_url"))
            .or(self.get("endpoint_url"));
        if let Some(endpoint) = endpoint.filter(|_| endpoint_in(variables).is_none()) {
            variables.set_default("AWS_ENDPOINT_URL", endpoint);
        }
    }

    /// Returns false if the profile has no credentials.
    fn add_credentials(&self, variables: &mut Environment) -> Result<bool, StorageError> {
        let unsupported = |setting| StorageError::UnsupportedProfile {
            name: self.name.to_owned(),
            setting,
        };
        if let Some(setting) = UNSUPPORTED.into_iter().find(|one| self.get(one).is_some()) {
            return Err(unsupported(setting));
        }
        let (keys, role) = SETTINGS.split_at(3);
        let mut own = Environment::default();
        if role[..2].iter().any(|(_, name)| self.get(name).is_some()) {
            for (variable, setting) in role {
                self.get(setting)
                    .inspect(|value| own.set_default(variable, value));
            }
        } else if let Some((file, heading)) = self.headings().into_iter().find(|(file, heading)| {
            keys.iter()
                .any(|(_, name)| file.get(heading, name).is_some())
        }) {
            // The parts of a key belong together, so they come from one file.
            for (variable, setting) in keys {
                file.get(&heading, setting)
                    .inspect(|value| own.set_default(variable, value));
            }
        }
        let is_found = has_own_credentials(&own).map_err(|(set, missing)| {
            let setting = |variable| SETTINGS.iter().find(|(one, _)| *one == variable);
            let [set, missing] = [set, missing].map(|one| setting(one).map_or(one, |pair| pair.1));
            let name = self.name;
            StorageError::Incomplete(format!("the profile {name:?} has {set}, but no {missing}"))
        })?;
        if !is_found && self.get("credential_process").is_some() {
            return Err(unsupported("credential_process"));
        }
        for (variable, _) in SETTINGS {
            first(&own, &[variable]).inspect(|value| variables.set_default(variable, value));
        }
        Ok(is_found)
    }

    fn without_credentials(&self) -> StorageError {
        let name = self.name;
        StorageError::Incomplete(match self.exists() {
            true => format!("the profile {name:?} has no keys"),
            false => format!("there is no profile {name:?}"),
        })
    }
}

/// Returns true for keys or a web identity. Fails with a variable that is set and one that it needs.
fn has_own_credentials(variables: &Environment) -> Result<bool, (&'static str, &'static str)> {
    let needs = |pairs: &[(&'static str, &'static str)]| {
        let has = |name| variables.get(name).is_some();
        match pairs.iter().find(|(set, needed)| has(set) && !has(needed)) {
            Some(half) => Err(*half),
            None => Ok(has(pairs[0].0)),
        }
    };
    Ok(needs(&[(KEY, SECRET), (SECRET, KEY), (SESSION, KEY)])?
        || needs(&[(TOKEN_FILE, ROLE), (ROLE, TOKEN_FILE)])?)
}

/// Returns true if the variables name a service of the container or the machine that gives out credentials.
fn has_service(variables: &Environment) -> Result<bool, StorageError> {
    let incomplete = |set, missing| {
        let reason = format!("{set} is set, but {missing} is not");
        Err(StorageError::Incomplete(reason))
    };
    match [CONTAINER, POD, POD_TOKEN_FILE].map(|name| variables.get(name).is_some()) {
        [true, _, _] | [false, true, true] => Ok(true),
        [false, true, false] => incomplete(POD, POD_TOKEN_FILE),
        [false, false, true] => incomplete(POD_TOKEN_FILE, POD),
        [false, false, false] => Ok(variables.get(METADATA).is_some()),
    }
}

fn named_profile(variables: &Environment) -> Option<String> {
    first(variables, &["AWS_PROFILE", "AWS_DEFAULT_PROFILE"])
}

/// Reads the file that a variable names, or else the one in `~/.aws`. A missing file has no profiles.
fn load(variables: &Environment, variable: &str, name: &str) -> Result<Profiles, StorageError> {
    let directory = variables.user_directory.as_ref();
    let path = first(variables, &[variable]).unwrap_or_else(|| format!("~/.aws/{name}"));
    let path = match (path.strip_prefix("~/"), directory) {
        (Some(below), Some(directory)) => directory.join(below),
        (Some(_), None) => return Ok(Profiles::default()),
        (None, _) => PathBuf::from(path),
    };
    let text = match File::open(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Profiles::default()),
        file => file.map_err(|error| error.to_string()).and_then(read),
    };
    text.and_then(|text| Profiles::parse(&text))
        .map_err(|reason| StorageError::Credentials { path, reason })
}
