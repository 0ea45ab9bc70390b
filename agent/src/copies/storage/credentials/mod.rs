//! Credentials of buckets: variables such as `AWS_ACCESS_KEY_ID`, from the environment or from a private file.

use std::{fs::File, io::Read, os::unix::fs::PermissionsExt, path::Path};

use secrecy::{ExposeSecret, SecretString};
use zeroize::Zeroizing;

use super::StorageError;
use crate::copies::{Environment, Options};

const FILE_SIZE_MAX: usize = 64 << 10;

/// Returns the variables in the file of a holder, or those of the environment if it has no file.
pub(super) fn variables(
    options: &Options,
    environment: &Environment,
) -> Result<Environment, StorageError> {
    let Some(path) = &options.credentials else {
        return Ok(environment.clone());
    };
    read(path).map_err(|reason| StorageError::Credentials {
        path: path.clone(),
        reason,
    })
}

/// Returns the URL of the S3 server that variables name.
#[must_use]
pub fn endpoint_in(variables: &Environment) -> Option<String> {
    first(
        variables,
        &["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"],
    )
}

/// Returns the region of S3 that variables name.
#[must_use]
pub fn region_in(variables: &Environment) -> Option<String> {
    first(variables, &["AWS_REGION", "AWS_DEFAULT_REGION"])
}

fn first(variables: &Environment, names: &[&str]) -> Option<String> {
    let value = names.iter().find_map(|name| variables.get(name));
    value.map(|value| value.expose_secret().to_owned())
}

/// Reads lines of the form `NAME=VALUE`. Errors never contain the content.
fn read(path: &Path) -> Result<Environment, String> {
    let file = File::open(path).map_err(|error| error.to_string())?;
    let mode = file
        .metadata()
        .map_err(|error| error.to_string())?
        .permissions()
        .mode();
    if mode & 0o077 != 0 {
        return Err(format!(
            "other users have access to the file (mode {:04o})",
            mode & 0o7777
        ));
    }
    let mut text = Zeroizing::new(String::with_capacity(FILE_SIZE_MAX + 1));
    file.take(FILE_SIZE_MAX as u64)
        .read_to_string(&mut text)
        .map_err(|error| error.to_string())?;
    parse(&text)
}

fn parse(text: &str) -> Result<Environment, String> {
    let mut variables = Vec::new();
    for (line, number) in text.lines().map(str::trim).zip(1..) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let pair = line.strip_prefix("export ").unwrap_or(line).split_once('=');
        let (name, value) = pair.ok_or(format!("line {number} is not NAME=VALUE"))?;
        let value = value.trim().trim_matches(['"', '\'']);
        variables.push((name.trim().to_ascii_uppercase(), SecretString::from(value)));
    }
    Ok(Environment::new(variables))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_variables_as_a_shell_writes_them() {
        let text =
            "# keys\nexport AWS_REGION='fr-par'\n\naws_endpoint = http://a/?b=c\nPATH=/bin\n";
        let variables = parse(text).expect("valid lines");
        assert_eq!(region_in(&variables).as_deref(), Some("fr-par"));
        assert_eq!(endpoint_in(&variables).as_deref(), Some("http://a/?b=c"));
        assert!(variables.get("PATH").is_none());
    }

    #[test]
    fn error_does_not_repeat_the_line() {
        assert_eq!(
            parse("\nsecret").expect_err("no variable"),
            "line 2 is not NAME=VALUE"
        );
    }
}
