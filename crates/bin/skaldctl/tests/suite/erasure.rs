//! `bucket verify --tenant` on objects that no root names.

use std::{fs, sync::Arc};

use skald_blob::{BlobStore, StoreConfig};
use skald_catalog::{Catalog, DeleteLedger, DeleteRequest, encode_seal};
use skald_model::{CommitVector, DEMOTED_VALUE, Labels, LogPosition, RowsBuilder, TenantId, Timestamp, Writer};
use skald_segment::{Level, ObjectWriter, SectionKey, WriterOptions};

use crate::support::{Run, Server, command, finish};

const FLUSHED: &str = "log/w/00000000000000000001";
const FOLDED: &str = "seg/0/20260101/FOLDED";

struct Bucket {
    folder: tempfile::TempDir,
    store: Arc<dyn BlobStore>,
}

impl Bucket {
    /// The same lines of `shop` in a flushed and a folded object, an object of another tenant, and a SEAL.
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let store = skald_blob::open(&StoreConfig::Filesystem { directory: folder.path().to_owned() }).unwrap();
        for (key, tenants) in [(FLUSHED, &["shop"][..]), (FOLDED, &["bank", "shop"]), ("seg/0/20260101/X", &["bank"])] {
            store.put(key, object(tenants).into()).await.unwrap();
        }
        let seal = encode_seal(&LogPosition { writer: Writer::new("w").unwrap(), seq: 2 });
        store.put("log/w/00000000000000000002", seal).await.unwrap();
        Self { folder, store }
    }

    /// Also checks that the command asks no server, and prints neither a line nor its query.
    async fn verify(&self, tenant: &str, query: &str) -> Run {
        let server = Server::start([]).await;
        let args = ["bucket", "verify", "--tenant", tenant, "--folder", self.folder.path().to_str().unwrap()];
        let run = server.run(&args, query.as_bytes()).await;
        assert!(server.received().is_empty() && !format!("{run:?}").contains("ann@"), "{run:?}");
        run
    }
}

fn object(tenants: &[&str]) -> Vec<u8> {
    let plain = Labels::from_pairs([("app", "till")]);
    let demoted = Labels::from_pairs([("app", "till"), ("user", DEMOTED_VALUE)]);
    let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::complete(false)).unwrap();
    for tenant in tenants {
        let mut rows = RowsBuilder::new();
        rows.push(&plain, Timestamp(1), 1, br#"{"to":"ann@example.org"}"#, []);
        rows.push(&plain, Timestamp(2), 2, b"paid", [("pod", b"a".as_slice()), ("user", b"ann@home".as_slice())]);
        rows.push(&demoted, Timestamp(3), 3, b"paid", [("user", b"ann@work".as_slice())]);
        rows.push(&demoted, Timestamp(4), 4, b"paid", [("user", b"bob".as_slice())]);
        let tenant = TenantId::new(tenant).unwrap();
        let key = SectionKey { shard: 0, tenant, window_start: Timestamp(0), window_len: 7_200_000_000_000 };
        writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
        writer.push(&rows.finish()).unwrap();
        writer.end_section().unwrap();
    }
    writer.finish(None).unwrap().0
}

#[tokio::test]
async fn lines_are_found_by_text_labels_and_metadata() {
    let bucket = Bucket::new().await;
    // The query, and its lines in each of the two objects.
    for (query, lines) in [
        ("{} |= `ann@example.org`\n", 1),
        ("{app=`till`} | json | to=`ann@example.org`", 1),
        ("{app=`other`} |= `ann@example.org`", 0),
        ("{} |= `ann@nowhere`", 0),
        ("{user=`ann@work`}", 1),
        ("{} | user=`ann@work`", 1),
        ("{user=`__demoted__`}", 0),
        ("{user=`ann@home`}", 1),
        ("{user=~`ann@.*`}", 2),
        ("{} | user=~`ann@.*`", 2),
        // Metadata may stand in for one name, and not for the other.
        ("{user=`ann@home`, pod=``}", 1),
        ("{pod!=`a`}", 4),
        ("{} | search `ann@`", 3),
    ] {
        let run = bucket.verify("shop", query).await;
        let total = format!("matches {} of 8 stored lines of shop, in {} of 4 objects", 2 * lines, 2 * lines.min(1));
        assert!(run.stdout.contains(&total) && run.stdout.contains("not checked: WALs"), "{query}: {run:?}");
        for key in [FLUSHED, FOLDED] {
            assert_eq!(run.stdout.contains(&format!("found        {key}: {lines} line")), lines > 0, "{run:?}");
        }
        assert_eq!(run.code, Some(lines.min(1)), "{query}: {run:?}");
    }
}

#[tokio::test]
async fn an_unreadable_object_proves_nothing() {
    let damages: [fn(&mut Vec<u8>); 3] = [|body| body[20] ^= 0x55, |body| body.truncate(100), Vec::clear];
    for damage in damages {
        let bucket = Bucket::new().await;
        let mut body = object(&["shop"]);
        damage(&mut body);
        fs::write(bucket.folder.path().join("objects").join(FLUSHED), body).unwrap();
        let run = bucket.verify("shop", "{} |= `ann@nowhere`").await;
        assert!(run.code == Some(1) && run.stderr.contains("not proven"), "{run:?}");
        assert!(run.stdout.contains(&format!("unreadable   {FLUSHED}: ")), "{run:?}");
    }
}

#[tokio::test]
async fn lines_behind_a_damaged_page_are_found() {
    let bucket = Bucket::new().await;
    let mut body = object(&["shop", "shop"]);
    body[20] ^= 0x55;
    fs::write(bucket.folder.path().join("objects").join(FLUSHED), body).unwrap();
    let run = bucket.verify("shop", "{} |= `ann@example.org`").await;
    for expect in [format!("found        {FLUSHED}: 1 line"), format!("unreadable   {FLUSHED}: ")] {
        assert!(run.stdout.contains(&expect), "{run:?}");
    }
}

#[tokio::test]
async fn a_tenant_without_lines_passes_only_if_it_has_deleted_some() {
    let bucket = Bucket::new().await;
    let run = bucket.verify("gone", "{}").await;
    assert!(run.code == Some(1) && run.stderr.contains("check the tenant"), "{run:?}");
    let mut ledger = DeleteLedger::default();
    for tenant in ["gone", "shop"] {
        ledger.insert(&DeleteRequest {
            number: 1,
            tenant: TenantId::new(tenant).unwrap(),
            query: "{}".to_owned(),
            from: Timestamp(0),
            through: Timestamp(9),
            created_at: Timestamp(9),
            sections: 0,
            rows: 0,
            finished_at: None,
        });
    }
    ledger.save(&Catalog::new(bucket.store.clone(), 0)).await.unwrap();
    assert_eq!(bucket.verify("gone", "{}").await.code, Some(0));
    assert!(bucket.verify("shop", "{}").await.stdout.contains("matches 8 of 8"), "a request hides no line");
}

#[tokio::test]
async fn wrong_input_is_refused_without_quoting_it() {
    let bucket = Bucket::new().await;
    for query in [
        " \n",
        "ann@example.org",
        "{} |~ `(ann@example.org`",
        "{} | line_format `{{ ann@example.org }}`",
        "{} |= `ann@example.org` | last 1 per app",
        "count_over_time({a=`b`} |= `ann@example.org` [1h])",
        "{} | json | id in ({a=`ann@example.org`} | json)",
        "{} | drop app | json | app_extracted=`ann@example.org`",
    ] {
        let run = bucket.verify("shop", query).await;
        assert!(run.code == Some(2) && run.stdout.is_empty(), "{query}: {run:?}");
    }
    let args = ["bucket", "verify", "--stdin", "--folder", bucket.folder.path().to_str().unwrap()];
    assert_eq!(finish(command(&args), b"{}").await.code, Some(2));
}
