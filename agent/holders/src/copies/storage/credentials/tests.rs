//! These tests call only the function that chooses. A client with such variables could ask a metadata service.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use secrecy::SecretString;

use super::*;

const CREDENTIALS: &str = "\u{feff}# keys\r
[default]\r
aws_access_key_id = default-key ; the old one\r
aws_secret_access_key=a#b\r
[work]
  AWS_ACCESS_KEY_ID = work-key
  aws_secret_access_key = hunter2
[half]
aws_access_key_id = half-key
";
const CONFIG: &str = "[default]
region = eu-west-3
[profile work] # at another provider
aws_access_key_id = unused
aws_session_token = unused
region = fr-par
services = local
s3 =
  region = unused
[services local]
s3 =
  endpoint_url = http://127.0.0.1:1
[profile half]
aws_secret_access_key = hunter2
[profile pod]
role_arn = arn
web_identity_token_file = /token
[profile role]
role_arn = arn
source_profile = default
[profile half-role]
role_arn = arn
[profile process]
credential_process = program
[profile empty]
region = fr-par
";

/// Returns a home directory with the files of AWS.
fn user() -> tempfile::TempDir {
    let user = tempfile::tempdir().expect("a directory");
    fs::create_dir(user.path().join(".aws")).expect("creates");
    for (name, text) in [("credentials", CREDENTIALS), ("config", CONFIG)] {
        let path = user.path().join(".aws").join(name);
        fs::write(&path, text).expect("writes");
        fs::set_permissions(path, PermissionsExt::from_mode(0o600)).expect("sets");
    }
    user
}

/// Returns the chosen variables as words, or the error.
fn chosen(cloud: Cloud, options: &Options, user: &Path, variables: &str) -> String {
    let variables = format!("HOME={} {variables}", user.display()).replace(' ', "\n");
    let environment = parse(&variables).expect("valid lines");
    match choose(cloud, options, &environment) {
        Ok(chosen) => {
            let word =
                |(name, value): (&str, &SecretString)| format!("{name}={}", value.expose_secret());
            Vec::from_iter(chosen.variables().map(word)).join(" ")
        }
        Err(error) => format!("error: {error}"),
    }
}

#[test]
fn incomplete_credentials_are_an_error_also_beside_a_default_profile() {
    let user = user();
    let s3 = [
        ("AWS_WEB_IDENTITY_TOKEN_FILE=/t", "AWS_ROLE_ARN is not"),
        (
            "AWS_WEB_IDENTITY_TOKEN_FILE=/t AWS_ROLE_ARN=",
            "AWS_ROLE_ARN is not",
        ),
        (
            "AWS_ROLE_ARN=a AWS_METADATA_ENDPOINT=e",
            "TOKEN_FILE is not",
        ),
        ("AWS_ACCESS_KEY_ID=k", "AWS_SECRET_ACCESS_KEY is not"),
        ("AWS_SECRET_ACCESS_KEY=hunter2", "AWS_ACCESS_KEY_ID is not"),
        ("AWS_SESSION_TOKEN=hunter2", "AWS_ACCESS_KEY_ID is not"),
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI=u", "TOKEN_FILE is not"),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=/t", "URI is not"),
        ("AWS_PROFILE=half", "no aws_secret_access_key"),
        ("AWS_PROFILE=half-role", "no web_identity_token_file"),
        ("AWS_PROFILE=role", "uses source_profile"),
        ("AWS_PROFILE=process", "uses credential_process"),
        ("AWS_PROFILE=empty", "has no keys"),
        (
            "AWS_PROFILE=typo AWS_METADATA_ENDPOINT=e",
            "no profile \"typo\"",
        ),
        ("AWS_SHARED_CREDENTIALS_FILE=~/none", "no credentials"),
    ];
    let google = [
        ("", "no credentials"),
        (
            "GOOGLE_SERVICE_ACCOUNT= GOOGLE_SKIP_SIGNATURE=false",
            "no credentials",
        ),
    ];
    let azure = [
        ("AZURE_STORAGE_ACCOUNT_NAME=a", "no credentials"),
        (
            "AZURE_CLIENT_ID=c AZURE_CREDENTIAL_TYPE=auto",
            "no credentials",
        ),
        (
            "AZURE_CLIENT_ID=c AZURE_CLIENT_SECRET=hunter2",
            "AZURE_TENANT_ID",
        ),
        ("AZURE_CLIENT_ID=c AZURE_TENANT_ID=t", "AZURE_CLIENT_SECRET"),
        (
            "AZURE_FEDERATED_TOKEN_FILE=/t AZURE_TENANT_ID=t",
            "AZURE_CLIENT_ID",
        ),
    ];
    for (cloud, cases) in [
        (Cloud::S3, &s3[..]),
        (Cloud::Google, &google),
        (Cloud::Azure, &azure),
    ] {
        for (variables, expected) in cases {
            let error = chosen(cloud, &Options::default(), user.path(), variables);
            assert!(
                error.starts_with("error: ") && error.contains(expected),
                "{variables}: {error}"
            );
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}

#[test]
fn complete_variables_get_nothing_from_the_default_profile() {
    let user = user();
    for (cloud, variables) in [
        (
            Cloud::S3,
            "AWS_ACCESS_KEY_ID=k AWS_ROLE_ARN=a AWS_SECRET_ACCESS_KEY=s",
        ),
        (Cloud::S3, "AWS_ROLE_ARN=a AWS_WEB_IDENTITY_TOKEN_FILE=/t"),
        (Cloud::S3, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI=/u"),
        (Cloud::S3, "AWS_METADATA_ENDPOINT=e"),
        (Cloud::Google, "GOOGLE_SERVICE_ACCOUNT_PATH=/key"),
        (Cloud::Google, "GOOGLE_CREDENTIAL_TYPE=metadata"),
        (Cloud::Azure, "AZURE_STORAGE_ACCOUNT_KEY=k"),
        (
            Cloud::Azure,
            "AZURE_CLIENT_ID=c AZURE_CLIENT_SECRET=s AZURE_TENANT_ID=t",
        ),
        (Cloud::Azure, "AZURE_CREDENTIAL_TYPE=managed_identity"),
    ] {
        assert_eq!(
            chosen(cloud, &Options::default(), user.path(), variables),
            variables
        );
    }
}

#[test]
fn profiles_supply_what_the_variables_lack() {
    let user = user();
    for (variables, expected) in [
        (
            "AWS_ACCESS_KEY_ID=",
            "AWS_ACCESS_KEY_ID=default-key AWS_REGION=eu-west-3 AWS_SECRET_ACCESS_KEY=a#b",
        ),
        (
            "AWS_PROFILE=work",
            "AWS_ACCESS_KEY_ID=work-key AWS_ENDPOINT_URL=http://127.0.0.1:1 AWS_PROFILE=work \
             AWS_REGION=fr-par AWS_SECRET_ACCESS_KEY=hunter2",
        ),
        (
            "AWS_PROFILE=empty AWS_ACCESS_KEY_ID=k AWS_SECRET_ACCESS_KEY=s",
            "AWS_ACCESS_KEY_ID=k AWS_PROFILE=empty AWS_REGION=fr-par AWS_SECRET_ACCESS_KEY=s",
        ),
        (
            "AWS_PROFILE=pod",
            "AWS_PROFILE=pod AWS_ROLE_ARN=arn AWS_WEB_IDENTITY_TOKEN_FILE=/token",
        ),
        (
            "AWS_DEFAULT_REGION=r",
            "AWS_ACCESS_KEY_ID=default-key AWS_DEFAULT_REGION=r AWS_SECRET_ACCESS_KEY=a#b",
        ),
    ] {
        assert_eq!(
            chosen(Cloud::S3, &Options::default(), user.path(), variables),
            expected
        );
    }
}

#[test]
fn file_of_a_holder_replaces_the_environment_and_the_default_profile() {
    let user = user();
    let path = user.path().join(".aws/credentials");
    let mut options = Options {
        credentials: Some(path.clone()),
        profile: Some("work".to_owned()),
        ..Options::default()
    };
    let keys = "AWS_ACCESS_KEY_ID=k AWS_SECRET_ACCESS_KEY=s";
    assert_eq!(
        chosen(Cloud::S3, &options, user.path(), keys),
        "AWS_ACCESS_KEY_ID=work-key AWS_SECRET_ACCESS_KEY=hunter2"
    );
    let other = user.path().join("s3.env");
    fs::copy(path, &other).expect("copies the mode");
    options.credentials = Some(other.clone());
    for (text, expected) in [
        ("AWS_REGION=r", "no credentials"),
        ("AWS_PROFILE=work", "work-key"),
    ] {
        fs::write(&other, text).expect("writes");
        assert!(chosen(Cloud::S3, &options, user.path(), keys).contains(expected));
    }
}

#[test]
fn reads_variables_as_a_shell_writes_them() {
    let text = "# keys\nexport AWS_REGION='fr-par'\n\naws_endpoint = http://a/?b=c\nPATH=/bin\n";
    let variables = parse(text).expect("valid lines");
    assert_eq!(region_in(&variables).as_deref(), Some("fr-par"));
    assert_eq!(endpoint_in(&variables).as_deref(), Some("http://a/?b=c"));
    assert!(variables.get("PATH").is_none());
}

#[test]
fn reads_files_as_editors_save_them() {
    let variables = "\u{feff}AWS_ENDPOINT_URL=http://127.0.0.1:1\r\nAWS_ACCESS_KEY_ID=id\r\n\
                     AWS_SECRET_ACCESS_KEY=invented # note\r\n";
    let parsed = parse(variables).expect("valid lines");
    assert_eq!(endpoint_in(&parsed).as_deref(), Some("http://127.0.0.1:1"));
    let profile = "\u{feff}[default]\rendpoint_url = 'http://127.0.0.1:1' ; local\r\
                   aws_access_key_id = id\raws_secret_access_key = \"invented\"\r";
    let user = user();
    let path = user.path().join(".aws/credentials");
    for text in [variables, profile] {
        let utf16 = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [text.as_bytes().to_vec(), utf16] {
            fs::write(&path, bytes).expect("writes");
            let options = Options {
                credentials: Some(path.clone()),
                ..Options::default()
            };
            let found = chosen(Cloud::S3, &options, user.path(), "") + " ";
            assert!(found.contains("=http://127.0.0.1:1 "), "{found}");
            assert!(
                found.contains("KEY=invented ") && !found.contains('#'),
                "{found}"
            );
        }
    }
    let quoted = Profiles::parse("[a]\nb = 'c #d' # e").expect("valid lines");
    assert_eq!(quoted.get("a", "b"), Some("c #d"));
}

#[test]
fn refuses_control_characters_and_curly_quotes_by_the_name_of_the_variable() {
    let user = user();
    let path = user.path().join(".aws/credentials");
    let options = Options {
        credentials: Some(path.clone()),
        ..Options::default()
    };
    for (value, expected) in [
        ("\"hunter\n2\"", "AWS_ACCESS_KEY_ID has a line break"),
        ("hunter\u{1a}2", "AWS_ACCESS_KEY_ID has a line break"),
        ("“hunter2”", "AWS_ACCESS_KEY_ID is in curly quotes"),
        ("id\u{1a}", "AWS_ACCESS_KEY_ID=id "),
        ("id\r\n\u{1a}", "AWS_ACCESS_KEY_ID=id "),
    ] {
        let text = format!("AWS_SECRET_ACCESS_KEY=s\nAWS_ACCESS_KEY_ID={value}");
        fs::write(&path, text).expect("writes");
        let found = chosen(Cloud::S3, &options, user.path(), "");
        assert!(found.contains(expected), "{found}");
        assert!(!found.contains("hunter"), "{found}");
    }
}

#[test]
fn error_does_not_repeat_the_line() {
    assert_eq!(
        parse("\nsecret").expect_err("no variable"),
        "line 2 is not NAME=VALUE"
    );
    for (text, error) in [
        ("[a]\nsecret", "line 2 is not NAME = VALUE"),
        ("secret = 1", "line 1 is in no [section]"),
        ("[secret", "line 1 has no closing bracket"),
    ] {
        assert_eq!(Profiles::parse(text).expect_err(text), error);
    }
}
