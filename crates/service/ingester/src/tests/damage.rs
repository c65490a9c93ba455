//! Starts on a WAL that is damaged, or that a newer release wrote.

use skald_catalog::LossState;
use skald_wal::WalError;

use super::*;

type Edit = fn(&mut Files);

/// Leaves rows 1 to 3 in one WAL file, and edits the volume.
async fn edited(edit: Edit) -> World {
    let mut world = World { keeps_ring: true, ..World::without_final_flush() };
    let ingester = world.start().await;
    for number in 1..=3 {
        push(&ingester, number).await.unwrap();
    }
    world.stop(&ingester).await;
    let mut files = world.volume();
    edit(&mut files);
    world.mount(&files);
    world
}

fn file<'a>(files: &'a mut Files, suffix: &str) -> &'a mut Vec<u8> {
    files.iter_mut().find(|(name, _)| name.ends_with(suffix)).unwrap().1
}

#[tokio::test]
async fn damage_is_counted_and_recorded_and_the_other_rows_are_kept() {
    let cases: [(&str, Edit, &[i64]); 9] = [
        ("first record", |files| file(files, ".wal")[40] ^= 1, &[1]),
        ("last record", |files| *file(files, ".wal").last_mut().unwrap() ^= 1, &[3]),
        ("cut", |files| _ = file(files, ".wal").pop(), &[3]),
        ("emptied", |files| file(files, ".wal").clear(), &[1, 2, 3]),
        ("missing", |files| files.retain(|name, _| !name.ends_with(".wal")), &[1, 2, 3]),
        ("header", |files| file(files, ".wal")[8] ^= 2, &[]),
        ("cluster", |files| file(files, "cluster")[20] ^= 1, &[]),
        ("manifest", |files| file(files, "writer")[10] ^= 2, &[]),
        ("manifest missing", |files| _ = files.remove("writer"), &[]),
    ];
    for (name, edit, lost) in cases {
        for (replication_factor, state) in [(1, LossState::Open), (3, LossState::Covered)] {
            let world = World { replication_factor, ..edited(edit).await };
            let ingester = world.start().await;
            assert!(world.metrics().contains("loki_ingester_wal_corruptions_total 1\n"), "{name}");
            assert_eq!(world.is_witness(), lost.is_empty() && !name.starts_with("manifest"), "{name}");
            let [loss] = &world.losses().await[..] else { panic!("{name}: not one record") };
            assert_eq!(loss.state, if lost.is_empty() { LossState::Healed } else { state }, "{name}");
            let times: Vec<i64> = loss.extents.iter().flat_map(|e| e.from.0..=e.through.0).take(9).collect();
            assert_eq!(times, lost, "{name}");
            ingester.flush().await;
            assert_eq!(world.bucket_rows().await.len(), 3 - lost.len(), "{name}");
            assert_eq!(Vec::from_iter(world.volume().keys()), ["cluster", "origin", "reserve", "writer"], "{name}");
        }
    }
}

#[tokio::test]
async fn a_torn_write_is_no_loss() {
    let world = edited(|files| file(files, ".wal").extend_from_within(16..50)).await;
    assert_eq!(query(&*world.start().await, all()).await.unwrap().1.len(), 3);
    assert!(world.is_witness() && world.losses().await.is_empty());
}

#[tokio::test]
async fn a_loss_without_replicas_fails_reads_until_it_is_on_record() {
    let world = edited(|files| _ = file(files, ".wal").pop()).await;
    world.store.reject_next(u64::MAX);
    world.stop(&*world.start().await).await;
    let ingester = world.start().await;
    assert!(query(&ingester, all()).await.unwrap_err().to_string().contains("the file is cut short"));
    world.store.reject_next(0);
    ingester.flush().await;
    assert_eq!(world.losses().await.len(), 1);
    query(&ingester, all()).await.unwrap();
}

/// Appends an intact record with one batch.
fn append_record(files: &mut Files, version: u8, kind: u8, batch_version: u8) {
    let wal = file(files, ".wal");
    let body = [1, b't', 1, b'd', 9, 1, 1, batch_version];
    let mut header = skald_wal::record::MARKER.to_vec();
    header.extend([version, kind, 0, 0, 8, 0, 0, 0]);
    header.extend(crc32fast::hash(&body).to_le_bytes());
    let salted = [&wal[12..16], &header].concat();
    header.extend(crc32fast::hash(&salted).to_le_bytes());
    wal.extend(header);
    wal.extend(body);
}

fn with_checksum(lines: &str) -> Vec<u8> {
    format!("{lines}crc {:08x}\n", crc32fast::hash(lines.as_bytes())).into()
}

#[tokio::test]
async fn an_unknown_version_stops_the_start_and_changes_nothing() {
    let cases: [(Edit, &str); 6] = [
        (|files| file(files, ".wal")[8] = 2, "the unknown version 2"),
        (|files| append_record(files, 2, 1, 1), "unknown version 2 or type 1"),
        (|files| append_record(files, 1, 7, 1), "unknown version 1 or type 7"),
        (|files| append_record(files, 1, 1, 200), "batch of unknown version 200"),
        (|files| *file(files, "writer") = with_checksum("skald-wal 3\n"), "skald-wal 3"),
        (|files| *file(files, "cluster") = with_checksum("skald-cluster 2\n"), "skald-cluster 2"),
    ];
    for (edit, reason) in cases {
        let world = edited(edit).await;
        let before = world.volume();
        let Err(IngesterError::Wal(error @ WalError::Unknown { .. })) = world.try_start().await else {
            panic!("{reason}")
        };
        assert!(error.to_string().contains(reason), "{error}");
        assert_eq!(world.volume(), before, "{reason}");
    }
}

#[tokio::test]
async fn a_malformed_batch_is_a_loss_of_its_tenant() {
    let world = edited(|files| append_record(files, 1, 1, 1)).await;
    world.start().await;
    assert_eq!(world.losses().await[0].extents[0].to_string(), "tenant t at unknown times");
}
