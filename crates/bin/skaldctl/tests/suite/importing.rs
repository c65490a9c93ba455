//! `import loki` between two folders. Further tests are in `skald-import` and `tests/cluster`.

use std::{fs, time::Duration};

use serde_json::Value;
use skald_loki_writer::{Bucket, DAY_NS, Entry, Format, Store};
use tempfile::TempDir;
use tokio::time::timeout;

use crate::support::{Run, command, finish};

/// 2024-10-04.
const DAY: i64 = 20_000 * DAY_NS;

/// A folder with Loki's bucket and configuration and an empty bucket of Skald's, and the key of one chunk.
fn folders() -> (TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    let mut bucket = Bucket::new(Format::v13(Store::Filesystem));
    let entries = |start: i64| (0..30).map(|n| Entry::new(start + n, format!("line {n}"))).collect::<Vec<_>>();
    bucket.chunk("acme", &[("app", "a")], &entries(DAY));
    bucket.chunk("acme", &[("app", "b")], &entries(DAY + DAY_NS));
    let key = bucket.chunk("beta", &[("app", "a")], &entries(DAY));
    bucket.index(false);
    bucket.write_to(&folder.path().join("loki/chunks"));
    fs::create_dir(folder.path().join("skald")).unwrap();
    let config = format!("common: {{path_prefix: '${{LOKI_HOME:-nowhere}}'}}\n{}", bucket.schema_config());
    fs::write(folder.path().join("loki.yaml"), config).unwrap();
    (folder, key)
}

async fn import(folder: &TempDir, args: &[&str]) -> Run {
    let mut command =
        command(&[&["import", "loki", "--config=loki.yaml", "--expand-env", "--folder=skald"], args].concat());
    command.current_dir(folder).env("LOKI_HOME", "loki");
    finish(command, b"").await
}

#[tokio::test]
async fn runs_import_only_what_is_missing() {
    let (folder, _) = folders();
    let steps: [(&[&str], &str); 7] = [
        (&["--dry-run"], "To import: 3 chunks with about 768 B"),
        (&["--tenants=nobody"], "lists no stream"),
        (&["--tenants=beta,nobody"], "Lines imported: 30."),
        (&["--selector={app=\"a\"}", "--from=2024-10-05"], "lists no stream"),
        (&["--share=1/2"], "Lines imported: 30."),
        (&[], "2 imported earlier"),
        (&["--recheck"], "Lines imported: 0. Lines skipped: 0 duplicates of replicas, 90 already in Skald"),
    ];
    for (args, expected) in steps {
        let run = import(&folder, args).await;
        assert!(run.code == Some(0) && run.stdout.contains(expected), "{args:?}: {run:?}");
    }
    let run = import(&folder, &["-o", "jsonl"]).await;
    let rows: Vec<Value> = run.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!((&rows[0]["day"], &rows[2]["tenant"]), (&"2024-10-05".into(), &"beta".into()));
    assert!(["index", "chunks", "skald"].iter().all(|place| rows[1][place]["lines"] == 30), "{run:?}");
    assert_eq!(rows[3]["requests"]["chunk_reads"], 0);
}

#[tokio::test]
async fn damage_is_named_and_fails_the_run() {
    let (folder, key) = folders();
    fs::write(folder.path().join("loki/chunks").join(&key), "damaged").unwrap();
    let run = import(&folder, &["--quiet"]).await;
    assert!(run.code == Some(1) && run.stdout.contains("Lines imported: 60."), "{run:?}");
    assert!(run.stderr.starts_with(&format!("skipped {key}: wrong checksum\n")), "{run:?}");
}

#[tokio::test]
async fn only_lines_that_loki_keeps_and_skald_would_not_fail_the_run() {
    let (folder, _) = folders();
    let retention = "compactor: {retention_enabled: true}\nruntime_config: {file: overrides.yaml}\n";
    fs::write(folder.path().join("overrides.yaml"), "overrides: {acme: {retention_period: 7d}}").unwrap();
    let skald = format!("{retention}storage_config: {{filesystem: {{directory: skald}}}}");
    fs::write(folder.path().join("skald.yaml"), skald).unwrap();
    let loki = fs::read_to_string(folder.path().join("loki.yaml")).unwrap();
    fs::write(folder.path().join("expiring.yaml"), format!("{retention}{loki}")).unwrap();
    for (args, code, counts) in [
        ("--config=loki.yaml --dry-run", 1, "0 past Loki's retention, 2 past Skald's"),
        ("--config=loki.yaml", 1, "0 past Loki's retention, 2 past Skald's"),
        ("--config=loki.yaml --from=2024-10-05", 1, "0 past Loki's retention, 1 past Skald's"),
        ("--config=loki.yaml --from=now-7d", 0, "lists no stream"),
        ("--config=loki.yaml --tenants=beta", 0, "0 past Loki's retention, 0 past Skald's"),
        ("--config=expiring.yaml", 0, "2 past Loki's retention, 0 past Skald's"),
    ] {
        let line = format!("import loki --expand-env --config.file=skald.yaml {args}");
        let mut command = command(&Vec::from_iter(line.split(' ')));
        command.current_dir(&folder).env("LOKI_HOME", "loki");
        let run = finish(command, b"").await;
        assert!(run.code == Some(code) && run.stdout.contains(counts), "{args}: {run:?}");
        assert_eq!(run.stderr.contains("(tenants: acme). Raise Skald's retention"), code == 1, "{args}: {run:?}");
    }
}

#[tokio::test]
async fn lines_that_a_rule_on_their_level_hides_fail_every_run() {
    let (folder, _) = folders();
    let mut bucket = Bucket::new(Format::v13(Store::Filesystem));
    let lines = ["debug", "info"].map(|level| Entry::new(DAY, level).with("detected_level", level));
    bucket.chunk("shop", &[("app", "a")], &lines);
    bucket.index(true);
    bucket.write_to(&folder.path().join("loki/chunks"));
    for (level, code) in [("debug", 1), ("debug", 1), ("trace", 0)] {
        let rules = format!("retention_stream: [{{selector: '{{detected_level=\"{level}\"}}', period: 7d}}]");
        let storage = "storage_config: {filesystem: {directory: skald}}";
        let skald = format!("compactor: {{retention_enabled: true}}\nlimits_config: {{{rules}}}\n{storage}");
        fs::write(folder.path().join("skald.yaml"), skald).unwrap();
        let mut command =
            command(&["import", "loki", "--expand-env", "--config.file=skald.yaml", "--config=loki.yaml"]);
        command.current_dir(&folder).env("LOKI_HOME", "loki");
        let run = finish(command, b"").await;
        assert_eq!((run.code, run.stderr.contains("1 of them (tenants: shop)")), (Some(code), code == 1), "{run:?}");
    }
}

#[tokio::test]
async fn a_notice_is_printed_and_the_import_continues() {
    let (folder, _) = folders();
    import(&folder, &[]).await;
    for record in fs::read_dir(folder.path().join("skald/objects/import/loki/20001")).unwrap() {
        fs::write(record.unwrap().path(), "damaged").unwrap();
    }
    let run = timeout(Duration::from_secs(60), import(&folder, &[])).await.expect("the import hangs");
    assert!(run.code == Some(0) && run.stdout.contains("30 already in Skald"), "{run:?}");
    assert!(run.stderr.contains("is unreadable, so its chunks are read again"), "{run:?}");
}

#[tokio::test]
async fn errors_name_the_option() {
    let (folder, _) = folders();
    let cases: [(&[&str], i32, &str); 7] = [
        (&["--share=3/2"], 2, "NUMBER/COUNT"),
        (&["--selector=app"], 2, "--selector"),
        (&["--from=now"], 2, "--from must be before --to"),
        (&["--verify"], 2, "--loki-addr"),
        (&["--loki-folder=typo"], 1, "there is no folder typo"),
        (&["--loki-folder=loki"], 1, "there is no index of Loki's in loki/index/"),
        (&["--temp-dir=typo"], 1, "--temp-dir"),
    ];
    for (args, code, expected) in cases {
        let run = import(&folder, args).await;
        assert!(run.code == Some(code) && run.stderr.contains(expected), "{args:?}: {run:?}");
    }
}
