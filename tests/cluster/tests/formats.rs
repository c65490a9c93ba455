//! The stored bucket of segment format 1 can be queried, compacted, deleted from, rewritten, repaired and restored into.
//!
//! A server wrote it with `compactor.segment_format: 1`, from the lines of [`line`]. Each of three days has a folded
//! object. The first day has 16 sections and a summary. A flushed object has the last 100 lines, of which 50 are copies.

use std::{fs, path::Path};

use anyhow::{Result, ensure};
use skald_testkit::{Binaries, Client, Line, cluster::own_address};
use tempfile::TempDir;
use tokio::{process::Command, time::timeout};

use crate::{TIMEOUT, laptop::Started};

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../crates/store/catalog/samples/format-1-bucket");
/// The place of the bucket in a server's folder.
const BUCKET: &str = "data/objects/objects";
const FIRST_DAY_OBJECT: &str = "seg/0/20270105/01MBKAFA8SXS0YX44NWWV3M29K";

const SECOND: i64 = 1_000_000_000;
const DAY: i64 = 86_400 * SECOND;
/// 1 January 2026.
const START: i64 = 1_767_225_600 * SECOND;
const END: i64 = START + 3 * DAY;
const LINES: i64 = 600;

fn line(n: i64) -> Line {
    Line {
        timestamp: START + n / 200 * DAY + (n % 200 * 30 + 1) * SECOND,
        text: format!(r#"{{"status":{},"id":"{n:032x}"}}"#, 200 + n % 4 * 100),
    }
}

/// The folder and the address of a server, with a copy of the bucket.
struct Site {
    folder: TempDir,
    address: String,
}

impl Site {
    fn new() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        copy(Path::new(SAMPLE), &folder.path().join(BUCKET))?;
        Ok(Self { folder, address: own_address().to_string() })
    }

    fn url(&self) -> String {
        format!("http://{}:3100", self.address)
    }

    /// Starts a server that still has the setting, and compacts only on request.
    async fn start(&self) -> Result<Started> {
        let mut command = Command::new(Binaries::locate()?.all_in_one());
        command.arg(format!("-server.http_listen_address={}", self.address)).current_dir(&self.folder).args([
            "-ingester.wal.disk_full_threshold=1",
            "-compactor.segment_format=1",
            "-compactor.compaction_interval=1h",
            "-compactor.retention_enabled=true",
            "-compactor.delete_request_cancel_period=0s",
        ]);
        let mut skald = Started::new(&mut command)?;
        skald.printed("Ctrl-C").await?;
        Ok(skald)
    }

    /// Runs `skaldctl` with the words of `args`, and checks its success and that it prints `expected`.
    async fn run(&self, args: &str, succeeds: bool, expected: &str) -> Result<()> {
        let mut command = Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
        command.args(args.split(' ')).env_clear().env("SKALD_ADDR", self.url());
        let output = timeout(TIMEOUT, command.current_dir(&self.folder).kill_on_drop(true).output()).await??;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(output.status.success() == succeeds && text.contains(expected), "{args}: {text}");
        Ok(())
    }

    /// Checks that queries see each line whose number `is_kept` once, and no other.
    async fn check_answers(&self, is_kept: fn(&i64) -> bool) -> Result<()> {
        let client = Client::new(vec![self.url()], vec![self.url()], "fake")?;
        let kept: Vec<i64> = (0..LINES).filter(is_kept).collect();
        let found = client.page(r#"{app="shop"}"#, START, END, 1000, "forward").await?;
        ensure!(found == Vec::from_iter(kept.iter().copied().map(line)), "{} lines of {}", found.len(), kept.len());
        let errors = kept.iter().filter(|&&n| n % 4 == 3).count();
        for (stages, count) in [("", kept.len()), ("| json | status >= 500", errors)] {
            let query = format!(r#"sum(count_over_time({{app="shop"}} {stages} [3d]))"#);
            assert_eq!(client.instant(&query, END).await?, count as f64, "{query}");
        }
        for n in [16, 234, 520, 599] {
            let search = format!(r#"{{app="shop"}} |= "{n:032x}""#);
            assert_eq!(client.page(&search, START, END, 10, "backward").await?, [line(n)]);
        }
        Ok(())
    }
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    if from.is_file() {
        fs::copy(from, to)?;
        return Ok(());
    }
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        copy(&entry.path(), &to.join(entry.file_name()))?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn format_1_is_read_folded_merged_and_rewritten() -> Result<()> {
    let site = Site::new()?;
    let skald = site.start().await?;
    site.check_answers(|_| true).await?;
    site.run("bucket rewrite --check", false, "in segment format 2: 0 sections").await?;
    site.run("bucket rewrite --format=1", false, "1.3.0 is the last to write format 1").await?;

    site.run("bucket compact --wait -o jsonl", true, r#""folds":1,"merges":1"#).await?;
    site.run("bucket rewrite --check", false, "in segment format 2: 1 section ").await?;
    site.check_answers(|_| true).await?;

    site.run("bucket rewrite --format=2", true, "in segment format 2: 18 sections").await?;
    site.check_answers(|_| true).await?;
    skald.interrupt().await?;
    site.run("bucket verify", true, "600 lines in").await
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_are_deleted_from_format_1() -> Result<()> {
    let site = Site::new()?;
    let skald = site.start().await?;
    let create = format!(r#"delete create {{app="shop"}}|=`"status":300` --from={START} --to={END}"#);
    site.run(&create, true, "is created").await?;
    // These are 150 lines, and 13 of their copies.
    site.run("bucket compact --wait -o jsonl", true, r#""deleted_rows":163,"#).await?;
    site.check_answers(|n| n % 4 != 1).await?;
    skald.interrupt().await?;
    site.run("bucket verify", true, "0 missing, 0 damaged").await
}

#[tokio::test(flavor = "multi_thread")]
async fn format_1_is_repaired_and_restored_into() -> Result<()> {
    let site = Site::new()?;
    site.run("backup create --repo=backups", true, "copied and verified").await?;
    let object = site.folder.path().join(BUCKET).join(FIRST_DAY_OBJECT);
    let mut bytes = fs::read(&object)?;
    // The first page follows the header of the object.
    bytes[8] ^= 1;
    fs::write(&object, bytes)?;
    site.run("bucket repair --apply", true, "gives up 13 lines").await?;
    site.run("bucket verify", true, "637 lines in").await?;
    site.run("backup restore --merge --repo=backups", true, "13      637").await?;

    let skald = site.start().await?;
    site.check_answers(|_| true).await?;
    // The repair and the restore have written the first day, and only in format 2.
    site.run("bucket rewrite --check --to=2026-01-01T12:00:00Z", true, "in segment format 2: 16 sections").await?;
    skald.interrupt().await
}
