//! The Helm chart and the Compose file. No container can run here, so their commands run as processes.

use std::{
    collections::BTreeMap,
    fs,
    os::unix::{fs::PermissionsExt, process::CommandExt},
    path::Path,
};

use serde_json::{Value, json};
use souverain_tests::{
    child,
    federation::copy,
    fleet::{Fleet, call},
    kubernetes::{self, Kubernetes},
    namespace::isolated,
    program::{CommandOutput, program},
    tools,
    web::curl,
};

const PACKAGING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../cli/packaging");
/// This name is only announced, and sent as a header.
const HOST: &str = "data.example.org";
const USER: u32 = 10001;
const PORT: u16 = 8480;

#[test]
fn chart_has_the_version_of_the_program() {
    let chart = fs::read_to_string(format!("{PACKAGING}/helm/Chart.yaml")).unwrap();
    let version = env!("CARGO_PKG_VERSION");
    assert!(chart.contains(&format!("\nversion: {version}\nappVersion: {version}\n")));
}

#[test]
#[ignore = "long: installs Kubernetes"]
fn chart_installs_upgrades_and_runs_without_root() {
    isolated(
        || install(&kubernetes::PROGRAMS),
        || {
            let mut fleet = Fleet::stopped(1);
            let pod = install_and_upgrade(&fleet);
            let container = &pod["containers"][0];
            assert_eq!(pod["enableServiceLinks"], false);
            assert_eq!(pod["securityContext"]["runAsUser"], USER);
            assert_eq!(container["securityContext"]["readOnlyRootFilesystem"], true);
            assert_eq!(container["ports"][0]["containerPort"], PORT);
            assert_eq!(
                container["envFrom"],
                json!([{"secretRef": {"name": "souverain"}}])
            );
            assert!(
                items(&pod["volumes"]).all(|volume| volume["emptyDir"]["sizeLimit"].is_string())
            );

            let mut variables = secrets(&fleet);
            variables.extend(
                items(&container["env"]).map(|one| (text(&one["name"]), text(&one["value"]))),
            );
            let mounts = Vec::from_iter(
                items(&container["volumeMounts"]).map(|mount| text(&mount["mountPath"])),
            );
            start(&mut fleet, &container["args"], variables, &mounts);
            for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
                let path = text(&container[probe]["httpGet"]["path"]);
                assert_eq!(curl(&fleet.servers[0].url(&path), &[]).status, 200);
            }
            use_and_stop(&mut fleet);
        },
    );
}

#[test]
#[ignore = "long: installs Compose"]
fn compose_file_runs_without_root() {
    isolated(
        || install(&["docker-compose"]),
        || {
            let mut fleet = Fleet::stopped(1);
            copy(
                &Path::new(PACKAGING).join("compose"),
                &fleet.sandbox.path("compose"),
            );
            let mut lines = Vec::from_iter(
                secrets(&fleet)
                    .iter()
                    .map(|(name, value)| format!("{name}={value}")),
            );
            lines.push(format!(
                "SOUVERAIN_BLOCKS={}",
                fleet.variables["SOUVERAIN_BLOCKS"]
            ));
            lines.push(format!(
                "SOUVERAIN_HOSTS={HOST}\nSOUVERAIN_ANNOUNCE=https://{HOST}\nPASSWORD=a$b #c"
            ));
            fleet
                .sandbox
                .write("compose/souverain.env", lines.join("\n"));
            let mut compose = child::command(tools::installed("docker-compose"));
            compose
                .args(["config", "--format", "json"])
                .env_clear()
                .env("HOME", fleet.sandbox.path(""))
                .env(
                    "DOCKER_HOST",
                    format!("unix://{}", fleet.sandbox.path("no-daemon").display()),
                )
                .current_dir(fleet.sandbox.path("compose"));
            let config: Value =
                serde_json::from_str(&CommandOutput::run(&mut compose).succeeded().stdout).unwrap();
            let service = &config["services"]["server-1"];
            assert_eq!(service["user"], format!("{USER}:{USER}"));
            assert_eq!(service["read_only"], true);
            // The output of `config` doubles each dollar sign.
            assert_eq!(service["environment"]["PASSWORD"], "a$$b #c");

            let variables = serde_json::from_value(service["environment"].clone()).unwrap();
            let mounts = Vec::from_iter(
                items(&service["tmpfs"])
                    .map(|mount| text(mount).split(':').next().unwrap().to_owned()),
            );
            start(&mut fleet, &service["command"], variables, &mounts);
            let check = Vec::from_iter(items(&service["healthcheck"]["test"]).map(text));
            let is_healthy =
                || CommandOutput::run(child::command(&check[1]).args(&check[2..])).code == Some(0);
            assert!(is_healthy());
            use_and_stop(&mut fleet);
            assert!(!is_healthy());
        },
    );
}

/// Returns the specification of the pods.
fn install_and_upgrade(fleet: &Fleet) -> Value {
    let cluster = Kubernetes::start();
    copy(
        &Path::new(PACKAGING).join("helm"),
        &cluster.sandbox.path("chart"),
    );
    let ok = |program: &str, line: &str| cluster.run(program, line).succeeded().stdout;
    ok(
        "kubectl",
        "label namespace default pod-security.kubernetes.io/enforce=restricted",
    );
    ok("kubectl", "create serviceaccount default");
    cluster
        .run("kubectl", "run plain --image souverain")
        .exited(1, "violates PodSecurity");

    cluster
        .run("helm", "install souverain ./chart")
        .exited(1, "is required");
    let blocks = &fleet.variables["SOUVERAIN_BLOCKS"];
    ok(
        "helm",
        &format!(
            "install souverain ./chart --set image.repository=souverain,blocks={blocks},url=https://{HOST}"
        ),
    );
    ok(
        "helm",
        "upgrade souverain ./chart --reuse-values --set image.tag=next,env.SOUVERAIN_JOBS=2",
    );
    let deployment = cluster.object("deployment/souverain");
    assert_eq!(deployment["metadata"]["generation"], 2);
    assert_eq!(
        deployment["spec"]["strategy"]["rollingUpdate"],
        json!({"maxSurge": 1, "maxUnavailable": 0})
    );

    // Admission refuses only pods, and no controller runs that would create them.
    let mut pod = deployment["spec"]["template"].clone();
    pod["apiVersion"] = "v1".into();
    pod["kind"] = "Pod".into();
    pod["metadata"]["name"] = "server".into();
    cluster.sandbox.write("pod.json", pod.to_string());
    ok("kubectl", "create --filename pod.json");
    assert_eq!(pod["spec"]["containers"][0]["image"], "souverain:next");
    let labels = &pod["metadata"]["labels"];
    assert_eq!(
        &cluster.object("service/souverain")["spec"]["selector"],
        labels
    );
    let budget = cluster.object("poddisruptionbudget/souverain");
    assert_eq!(
        budget["spec"],
        json!({"maxUnavailable": 1, "unhealthyPodEvictionPolicy": "AlwaysAllow", "selector": {"matchLabels": labels}})
    );
    pod["spec"].take()
}

/// Starts a server with a folder for each mount. Root gives it the user of the image.
fn start(
    fleet: &mut Fleet,
    arguments: &Value,
    variables: BTreeMap<String, String>,
    mounts: &[String],
) {
    let sandbox = &fleet.sandbox;
    let server = &mut fleet.servers[0];
    let allow = |path: &Path, mode| {
        fs::set_permissions(path, PermissionsExt::from_mode(mode)).expect("chmod")
    };
    // Another user may be unable to reach the checkout.
    fs::copy(program(), sandbox.path("souverain")).expect("copies");
    for path in [&sandbox.path(""), &sandbox.path("souverain"), &server.disk] {
        allow(path, 0o755);
    }
    let mut command = child::command(sandbox.path("souverain"));
    command
        .args(items(arguments).map(text))
        .env_clear()
        .current_dir(&server.disk);
    for (name, value) in variables {
        if let Some(relative) = value.strip_prefix('/') {
            assert!(mounts.contains(&value), "{name} is on the read-only root");
            let folder = server.disk.join(relative);
            fs::create_dir_all(&folder).expect("creates");
            allow(&folder, 0o777);
            command.env(name, folder);
        } else {
            command.env(name, value);
        }
    }
    if rustix::process::geteuid().is_root() {
        command.uid(USER).gid(USER);
    }
    server.port = PORT;
    server.spawn(&mut command);
    server.wait_until_ready();
}

fn use_and_stop(fleet: &mut Fleet) {
    let token = fleet.ok("token create --scope admin");
    let url = fleet.servers[0].url("/api/v1/tenants");
    let tenant = json!({"name": "acme", "tenant_id": "1", "recipients": []});
    assert_eq!(call("POST", &url, &token, &tenant).0, 201);
    let headers = [
        "-H",
        &format!("Host: {HOST}"),
        "-H",
        &format!("Authorization: Bearer {token}"),
    ];
    assert_eq!(curl(&url, &headers).status, 200);
    fleet.servers[0].stop();
    assert_eq!(fleet.sql("SELECT name FROM souverain.sessions"), "");
    assert!(fleet.ok("tenant list").contains("acme"));
}

/// Returns the variables that the operator keeps in a Secret or a file.
fn secrets(fleet: &Fleet) -> BTreeMap<String, String> {
    let mut variables = fleet.variables.clone();
    variables.retain(|name, _| {
        name.starts_with("AWS_") || name == "STATE_URL" || name == "SOUVERAIN_STATE_SECRET"
    });
    variables
}

fn install(programs: &[&str]) {
    for program in programs.iter().chain(&["nginx", "weed"]) {
        let _ = tools::installed(program);
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().expect("a list").iter()
}

fn text(value: &Value) -> String {
    value.as_str().expect("a text").to_owned()
}
