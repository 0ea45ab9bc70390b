//! Configured pinning services of a home, each in a private file `pin-services/NAME.json`.
//!
//! The file contains the URL of the service and the path of its token file. It does not contain the token.

use network::web::is_local;
use std::{
    fmt,
    fs::{self, File},
    io::{self, Read, Write},
    path::{Path, PathBuf},
    str::FromStr,
};

use reqwest::Url;
use serde::{Deserialize, Serialize};
use snapshot::{
    keys::secret_file::{self, SecretFileError},
    location::redact,
};
use store::backing;
use system::access;

const DIRECTORY: &str = "pin-services";
const SUFFIX: &str = ".json";
/// Maximum length of a name in bytes.
const NAME_LEN_MAX: usize = 64;
/// Maximum size of a service file in bytes.
const FILE_SIZE_MAX: u64 = 16 << 10;
/// Maximum number of services of a home.
const SERVICES_MAX: usize = 1024;

/// Local name of a pinning service: lower-case letters, digits, `-` and `_`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ServiceName(String);

/// Error for an invalid service name.
#[derive(Debug, thiserror::Error)]
#[error("a name must consist of 1 to {NAME_LEN_MAX} lower-case letters, digits, - and _")]
pub struct ServiceNameError;

impl FromStr for ServiceName {
    type Err = ServiceNameError;

    fn from_str(text: &str) -> Result<Self, ServiceNameError> {
        let plain = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b"-_".contains(&b);
        let fits = (1..=NAME_LEN_MAX).contains(&text.len()) && text.bytes().all(plain);
        fits.then(|| Self(text.to_owned())).ok_or(ServiceNameError)
    }
}

impl fmt::Display for ServiceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Configured pinning service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    pub name: ServiceName,
    /// Base URL of the API.
    pub endpoint: Url,
    /// File that contains the access token.
    pub token_file: PathBuf,
}

#[derive(Serialize, Deserialize)]
struct Record {
    v: u8,
    endpoint: String,
    token_file: PathBuf,
}

/// Error when services are read or changed.
#[derive(Debug, thiserror::Error)]
pub enum ServiceError {
    #[error("the pinning service {name} already exists")]
    Known { name: ServiceName },
    #[error("there is no pinning service {name}")]
    Unknown { name: ServiceName },
    /// The URL contains a user or password.
    #[error("the URL contains a user or password, which every user of this machine could read")]
    Secret,
    /// The URL is malformed, or tokens cannot be sent to it safely.
    #[error("{0:?} is not the https:// URL of a pinning service")]
    Endpoint(String),
    #[error(transparent)]
    Token(#[from] SecretFileError),
    #[error("more than {SERVICES_MAX} pinning services")]
    TooMany,
    #[error("{} is damaged", path.display())]
    Damaged { path: PathBuf },
    #[error("cannot {verb} {}", path.display())]
    Io {
        verb: &'static str,
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
}

impl ServiceError {
    fn io(verb: &'static str, path: &Path) -> impl Fn(io::Error) -> Self {
        move |cause| Self::Io {
            verb,
            path: path.to_owned(),
            cause,
        }
    }
}

/// Adds a service to a home. Checks that its token can be read. Durable on return.
///
/// # Errors
/// The name is already in use, the URL or the token is invalid, or the home cannot be written.
pub fn add(
    home: &Path,
    name: ServiceName,
    endpoint: &str,
    token_file: &Path,
) -> Result<Service, ServiceError> {
    let endpoint = parse(endpoint)?;
    let token_file =
        std::path::absolute(token_file).map_err(ServiceError::io("find", token_file))?;
    secret_file::read(&token_file)?;
    if list(home)?.len() >= SERVICES_MAX {
        return Err(ServiceError::TooMany);
    }
    let directory = home.join(DIRECTORY);
    access::create_private_directories(&directory).map_err(ServiceError::io("make", &directory))?;
    let record = Record {
        v: 1,
        endpoint: endpoint.to_string(),
        token_file: token_file.clone(),
    };
    let path = file_of(home, &name);
    let failed = ServiceError::io("write", &path);
    let written = serde_json::to_vec(&record)
        .map_err(io::Error::from)
        .and_then(|json| {
            let mut file =
                access::private_temporary_file(&mut tempfile::Builder::new(), &directory)?;
            file.write_all(&json)?;
            backing::sync_before(file.as_file(), &path)?;
            file.persist_noclobber(&path).map_err(|error| error.error)?;
            backing::sync_directory_before(&directory)?;
            backing::commit(&path)
        });
    match written {
        Ok(()) => Ok(Service {
            name,
            endpoint,
            token_file,
        }),
        Err(cause) if cause.kind() == io::ErrorKind::AlreadyExists => {
            Err(ServiceError::Known { name })
        }
        Err(cause) => Err(failed(cause)),
    }
}

/// Returns the services of a home, sorted by name.
///
/// # Errors
/// The home cannot be read, or is damaged.
pub fn list(home: &Path) -> Result<Vec<Service>, ServiceError> {
    let path = home.join(DIRECTORY);
    let failed = ServiceError::io("read", &path);
    let entries = match fs::read_dir(&path) {
        Ok(entries) => entries,
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(cause) => return Err(failed(cause)),
    };
    let mut found = Vec::new();
    for entry in entries {
        let file = entry.map_err(&failed)?.file_name();
        let name = file.to_str().and_then(|file| file.strip_suffix(SUFFIX));
        // Ignore other files, which a crash can leave behind.
        if let Some(Ok(name)) = name.map(str::parse) {
            found.push(find(home, &name)?);
        }
        if found.len() > SERVICES_MAX {
            return Err(ServiceError::TooMany);
        }
    }
    found.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(found)
}

/// Returns a service by its name.
///
/// # Errors
/// The home has no such service, or its file is damaged.
pub fn find(home: &Path, name: &ServiceName) -> Result<Service, ServiceError> {
    let path = file_of(home, name);
    let mut json = Vec::new();
    let read = File::open(&path).and_then(|file| file.take(FILE_SIZE_MAX).read_to_end(&mut json));
    match read {
        Ok(_) => {}
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => {
            return Err(ServiceError::Unknown { name: name.clone() });
        }
        Err(cause) => return Err(ServiceError::io("read", &path)(cause)),
    }
    let record: Option<Record> = serde_json::from_slice(&json).ok();
    record
        .filter(|record| record.v == 1)
        .and_then(|record| {
            Some(Service {
                name: name.clone(),
                endpoint: parse(&record.endpoint).ok()?,
                token_file: record.token_file,
            })
        })
        .ok_or(ServiceError::Damaged { path })
}

/// Removes a service from a home. Its pins remain.
///
/// # Errors
/// The home has no such service, or cannot be written.
pub fn remove(home: &Path, name: &ServiceName) -> Result<(), ServiceError> {
    let path = file_of(home, name);
    match fs::remove_file(&path).and_then(|()| backing::commit(home)) {
        Ok(()) => Ok(()),
        Err(cause) if cause.kind() == io::ErrorKind::NotFound => {
            Err(ServiceError::Unknown { name: name.clone() })
        }
        Err(cause) => Err(ServiceError::io("remove", &path)(cause)),
    }
}

fn file_of(home: &Path, name: &ServiceName) -> PathBuf {
    home.join(DIRECTORY).join(format!("{name}{SUFFIX}"))
}

/// Parses a URL to which a token can be sent: over TLS, or within this machine.
fn parse(text: &str) -> Result<Url, ServiceError> {
    let unfit = || ServiceError::Endpoint(redact(text));
    let url = Url::parse(text).map_err(|_| unfit())?;
    if !url.username().is_empty() || url.password().is_some() {
        return Err(ServiceError::Secret);
    }
    let is_safe = url.scheme() == "https" || (url.scheme() == "http" && is_local(&url));
    if !is_safe || !url.has_host() || url.query().is_some() || url.fragment().is_some() {
        return Err(unfit());
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn stores_services_without_their_tokens() {
        let home = tempfile::tempdir().expect("a directory");
        let token = home.path().join("token");
        fs::write(&token, "s3cret\n").expect("writes");
        fs::set_permissions(&token, PermissionsExt::from_mode(0o600)).expect("restricts");
        let name = |text: &str| text.parse::<ServiceName>().expect("a name");
        let url = "https://pin.example/psa";
        assert!(list(home.path()).expect("lists").is_empty());
        let one = add(home.path(), name("one"), url, &token).expect("adds");
        let two = add(home.path(), name("a-2_b"), "http://127.0.0.1:1/", &token).expect("adds");
        let again = add(home.path(), name("one"), url, &token).expect_err("there is one");
        assert!(matches!(again, ServiceError::Known { .. }), "{again}");
        assert_eq!(list(home.path()).expect("lists"), [two, one.clone()]);
        assert_eq!(find(home.path(), &one.name).expect("finds"), one);
        let file = file_of(home.path(), &one.name);
        let mode = fs::metadata(&file).expect("is there").permissions().mode();
        assert_eq!(mode & 0o777, 0o600);
        assert!(!fs::read_to_string(&file).expect("reads").contains("s3cret"));

        fs::write(&file, "{}").expect("writes");
        let damaged = find(home.path(), &one.name).expect_err("damaged");
        assert!(matches!(damaged, ServiceError::Damaged { .. }), "{damaged}");
        remove(home.path(), &one.name).expect("removes");
        let gone = remove(home.path(), &one.name).expect_err("gone");
        assert!(matches!(gone, ServiceError::Unknown { .. }), "{gone}");
    }

    #[test]
    fn sends_tokens_only_over_tls_or_loopback() {
        for text in [
            "https://pin.example",
            "http://localhost:1/x",
            "http://[::1]:1",
        ] {
            assert!(parse(text).is_ok(), "{text}");
        }
        for text in [
            "http://pin.example",
            "http://10.0.0.1",
            "ftp://x",
            "pin",
            "https://x/?a=b",
        ] {
            assert!(
                matches!(parse(text), Err(ServiceError::Endpoint(_))),
                "{text}"
            );
        }
        let secret = parse("https://me:pw@pin.example");
        assert!(matches!(secret, Err(ServiceError::Secret)));
        for text in ["", "A", "../x", "a.b", "a/b", &"x".repeat(65)] {
            assert!(text.parse::<ServiceName>().is_err(), "{text}");
        }
    }
}
