//! Audits as jobs, and their files.

use super::Host;

#[test]
fn job_makes_an_audit_whose_downloads_verify_and_speak_to_an_officer() {
    let host = Host::new(&["a"], "");
    host.job("'export','sources':['~/a']", "done");
    let (token, reader) = (host.token("a", "log"), host.token("a", "read"));
    for call in [
        "POST tenants/a/jobs {'command':'audit'}",
        "GET tenants/a/audit/report",
        "GET tenants/a/audit/oscal",
    ] {
        host.call_as(&reader, call).refused(403, "log");
    }
    host.call_as(&token, "GET tenants/a/audit/report")
        .refused(404, "no audit");
    let job = host.ends(&host.start(&token, "'audit'"), "done");
    let audit = host.call_as(&token, "GET tenants/a/audit").ok();
    let [summary] = &job["results"].as_array().expect("a list")[..] else {
        panic!("{job:#}");
    };
    assert_eq!(
        (&summary["digest"], &summary["failures"]),
        (&audit["digest"], &audit["failures"])
    );

    let sections = audit["page"]["sections"].as_array().expect("a list");
    let (appendix, report) = sections.split_last().expect("has sections");
    assert!(
        report
            .iter()
            .all(|part| !part.to_string().contains("\"command\""))
    );
    let failures = report[2]["body"]["failures"].as_array().expect("a list");
    assert!(!failures.is_empty() && audit["failures"] == failures.len());
    for (at, failure) in failures.iter().enumerate() {
        let (facts, item) = (&failure["facts"], &appendix["body"]["failures"][at]);
        let terms = [0, 1, 2].map(|at| &facts[at]["term"]);
        assert_eq!(
            terms,
            ["What is wrong", "Why it matters", "What to ask for"]
        );
        let spans = facts[2]["blocks"][1]["detail"].as_array().expect("refers");
        let reference: String = spans
            .iter()
            .filter_map(|span| span["text"].as_str())
            .collect();
        assert!(
            reference.ends_with(&format!("item {}.", at + 1)),
            "{reference}"
        );
        assert_eq!(item["title"], failure["title"]);
        assert!(item.to_string().contains("\"command\""), "{item}");
    }

    host.curl(&token, "tenants/a/audit/oscal", "-OJ");
    host.curl(&token, "tenants/a/audit/signature", "-OJ");
    assert!(
        host.cli("verify audit.json")
            .contains(audit["digest"].as_str().expect("a text"))
    );
    host.curl(&token, "tenants/a/audit/report?language=fr", "-OJ");
    host.in_home("a", "audit show --lang fr --html own.html");
    assert_eq!(
        host.sandbox.read("audit.html"),
        host.sandbox.read("own.html")
    );
}
