//! Other programs that use the description of the API. They take long to install and to start.

use std::process::Command;

use souverain_tests::{child, loopback, namespace, npm, part, python, running::RunningAgent};

use super::{Host, succeed};

const PROJECT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const PYTHON_PACKAGES: [&str; 2] = ["schemathesis==4.32.5", "openapi-python-client==0.29.1"];

fn python(host: &Host) -> Command {
    let mut command = child::command("python3");
    let packages = python::install(&PYTHON_PACKAGES);
    command
        .env("PYTHONPATH", format!("{}:.", packages.display()))
        .env("NO_PROXY", "*")
        .current_dir(host.path(""));
    command
}

/// Lets a client run the story of the guide, and restores the data of the tenant that leaves.
fn tell_story(client: impl FnOnce(&Host) -> Command) {
    let host = Host::new(
        &[],
        "alerts.file = { type = 'command', run = ['tee', 'alerts'] }",
    );
    host.shell("mkfifo alerts; for name in acme birch cedar; do mkdir -p $name/uploads; echo $name > $name/uploads/file; done");
    let recipient = host.shell("age-keygen -y home/identity.txt");
    succeed(
        client(&host)
            .args([&host.url(""), recipient.trim()])
            .env("TOKEN", &host.admin)
            .current_dir(host.path("")),
    );
    host.cli("import cedar.car --into restored");
    host.shell("cmp restored/file cedar/uploads/file");
    assert_eq!(host.cli("tenant list").lines().count(), 2);
}

#[test]
#[ignore = "long: generates a client"]
fn generated_python_client_runs_the_story() {
    tell_story(|host| {
        host.write("generator.yml", "post_hooks: []");
        succeed(python(host).args("-m openapi_python_client generate --meta none --fail-on-warning --config generator.yml --url".split(' ')).arg(host.url("/api/v1/openapi.json")));
        let mut client = python(host);
        client.arg(format!("{PROJECT}/tests/api/story.py"));
        client
    });
}

#[test]
#[ignore = "long: installs Spectral, and generates a client"]
fn description_passes_spectral_and_generated_typescript_client_runs_the_story() {
    let folder = npm::install("api");
    succeed(
        child::command("npm")
            .args(["run", "build"])
            .env("DESCRIPTION", format!("{PROJECT}/docs/openapi.json"))
            .current_dir(&folder),
    );
    tell_story(|_| {
        let mut client = child::command("node");
        client.arg(folder.join("story.js"));
        client
    });
}

/// Random plans of the operator would run random commands, so a limited token changes plans and starts jobs.
#[test]
#[ignore = "long: takes minutes"]
fn schemathesis_finds_no_failure() {
    namespace::isolated(|| python::install(&PYTHON_PACKAGES), run_schemathesis);
}

fn run_schemathesis() {
    let root = tempfile::tempdir().expect("a temporary directory");
    let mut host = Host::stopped(
        &["a", "b"],
        "alerts.x = { type = 'command', run = ['/bin/true'] }",
    );
    let mut serve = host.sandbox.command(&["serve"]);
    serve
        .env("AWS_ENDPOINT_URL", format!("http://{}", loopback::closed()))
        .env("AWS_ACCESS_KEY_ID", "made-up")
        .env("AWS_SECRET_ACCESS_KEY", "made-up");
    // A generated request can name any path.
    let mut serve = namespace::in_empty_root(&serve, root.path());
    host.server = Some(RunningAgent::run(&mut serve));
    host.call("PUT tenants/a/plans/p {'sources':['~/a']}").ok();
    let job = host.job("'run','plan':'p'", "done");
    let limited =
        host.cli("token create --scope export run verify pull share pin prune anonymize log plans");
    let spare = host.call("POST tokens {'scopes':['read']}").ok();
    let variables = [
        ("PYTHONDONTWRITEBYTECODE", "1".to_owned()),
        ("SPARE_TOKEN_ID", super::text(&spare["token"]["id"])),
        ("TOKEN", host.admin.clone()),
        ("LIMITED_TOKEN", limited),
        ("JOB", super::text(&job["id"])),
        ("CID", super::text(&job["snapshot"])),
    ];
    let config = format!("{PROJECT}/tests/api/schemathesis.toml");
    // The full size adds the phase `coverage`, which tries the boundary values of each parameter.
    let size = part::size::<&[&str]>(&["--phases=fuzzing,stateful", "--max-examples=3"], &[]);
    succeed(
        python(&host)
            .args([
                "-m",
                "schemathesis.cli",
                "--config-file",
                &config,
                "run",
                &host.url("/api/v1/openapi.json"),
            ])
            .args(size)
            .envs(variables),
    );
    host.call("GET tenants/a").ok();
}
