//! `try-rules`.

use crate::support::{command, finish};

const CONFIG: &str = r#"
limits_config:
  discover_service_name: []
  ingestion_rules:
    - {name: up, action: drop, selector: '{a="1"} |= "/up"'}
    - {name: pw, action: replace, fields: [pw], replacement: '*'}
    - {name: idle, action: replace, regex: "x\ny"}
"#;

#[tokio::test]
async fn samples_are_shown_after_the_rules() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("skald.yaml");
    std::fs::write(&file, CONFIG).unwrap();
    for (option, input, expect) in [
        (
            "-odefault",
            "/up\npw=x\nok",
            "1: dropped by up\n2: changed by pw\n  {a='1'} pw=*\n3: unchanged\n  {a='1'} ok\n",
        ),
        ("-oraw", "/up\npw=x", "pw=*\n"),
        ("--metadata=pw=x", "ok", "1: changed by pw\n  {a='1'} ok\n  metadata {pw='*'}\n"),
        (
            "--documents",
            r#"{"msg":"ok","u":{"pw":1}}"#,
            "1: changed by pw\n  {a='1', index='sample'} ok\n  metadata {u_pw='*'}\n",
        ),
    ] {
        let arguments = ["try-rules", "--config.file", file.to_str().unwrap(), "-l", "a=1", option];
        let run = finish(command(&arguments), input.as_bytes()).await;
        assert_eq!(run.stdout.replace('"', "'"), expect, "{}", run.stderr);
        assert!(run.stderr.contains("regex: it has a line break") && run.stderr.ends_with(" idle\n"), "{}", run.stderr);
    }
}

#[tokio::test]
async fn a_tenant_with_its_own_rules_keeps_the_common_masks() {
    let dir = tempfile::tempdir().unwrap();
    let [config, overrides] = ["skald.yaml", "overrides.yaml"].map(|name| dir.path().join(name).display().to_string());
    std::fs::write(&config, CONFIG).unwrap();
    let own = "{name: up, action: sample, ratio: 1}, {name: own, action: replace, regex: '[*]', replacement: masked}";
    let rules = format!("{{ingestion_rules: [{own}]}}");
    for text in [format!("overrides: {{t: {rules}}}"), format!("defaults: {rules}")] {
        std::fs::write(&overrides, &text).unwrap();
        let files = ["--config.file", &config, "--overrides", &overrides];
        let arguments = [&["--org-id=t", "try-rules", "-l", "a=1", "-oraw"][..], &files].concat();
        let run = finish(command(&arguments), b"/up pw=x").await;
        assert_eq!(run.stdout, "/up pw=masked\n", "{text}: {}", run.stderr);
    }
}
