//! Tests of the files that stay after their commit.

use std::assert_matches;

use skald_disk::{Loss, SimDisk};
use skald_model::LogPosition;

use super::*;
use crate::{ArrivalRange, FlushedObject, flushed};

fn commit(rig: &Rig, dir: &WalDir) -> Option<()> {
    let Rotated { files, active_from } = rig.rotate().ok()?;
    let seq = dir.record_frozen(files, active_from, 1).ok()?.seq;
    dir.keep_flushed(seq).ok()?;
    dir.record_committed(seq).ok()
}

/// A closed directory with two kept objects of one record each.
fn two_objects() -> SimDisk {
    let disk = SimDisk::new(1);
    let recovered = open(&disk);
    let rig = Rig::start(&recovered, SyncMode::Always);
    for number in 1..=2 {
        assert!(block_on(rig.append(number)));
        commit(&rig, &recovered.dir).unwrap();
    }
    block_on(rig.wal.close());
    recovered.dir.unlock();
    disk
}

fn kept_records(dir: &WalDir) -> Vec<u64> {
    let files: Vec<u64> = dir.flushed().iter().flat_map(FlushedObject::numbers).collect();
    files.into_iter().flat_map(|file| dir.read_file(file).unwrap().0).map(|record| record.id.number).collect()
}

#[test]
fn the_stored_sample_opens() {
    let sample = "skald-flushed 1\n\
        object ing0 17 0000000000000000000000000000002a 0 18446744073709551615 36 12345678 37 0000beef\n\
        crc 561bab06\n";
    assert!(include_str!("../../../../../docs/format/wal.md").contains(sample));
    let objects = vec![FlushedObject {
        position: LogPosition { writer: Writer::new("ing0").unwrap(), seq: 17 },
        flush_id: 42,
        part: ArrivalRange::ALL,
        files: vec![(36, 0x1234_5678), (37, 0xbeef)],
    }];
    assert_eq!(flushed::encode(&objects), sample);
    assert_eq!(flushed::decode(sample.as_bytes()), Ok(objects));
}

#[test]
fn records_survive_their_commit_and_a_crash_at_any_step() {
    for operations in 0.. {
        let disk = SimDisk::new(operations);
        let recovered = open(&disk);
        let rig = Rig::start(&recovered, SyncMode::Always);
        assert!(block_on(rig.append(1)));
        disk.stop_after(operations);
        let is_done = commit(&rig, &recovered.dir).is_some() && !disk.is_stopped();
        block_on(rig.wal.close());
        disk.crash(Loss::Some);

        let Recovered { dir, frozen, active, kept, .. } = open(&disk);
        let files: Vec<u64> = frozen.into_iter().flat_map(|frozen| frozen.files).chain(active).collect();
        let found = if files.is_empty() { kept_records(&dir) } else { numbers(&dir, &files).0 };
        assert_eq!(found, [1], "after {operations}");
        assert!(kept.is_empty(), "a start need not replay the file");
        if is_done {
            assert!(files.is_empty());
            break;
        }
    }
}

#[test]
fn a_full_disk_releases_files() {
    let disk = two_objects();
    let dir = open(&disk).dir;
    let (files, bytes) = dir.kept_size();
    assert_eq!(files, 2);
    disk.set_capacity(Some(disk.used_bytes()));
    dir.release_flushed(&[dir.flushed()[0].position.clone()]).unwrap();
    assert_eq!(kept_records(&dir), [2]);
    assert_matches!(dir.kept_size(), (1, left) if left < bytes);
}

/// Skald 1.4.0 reads only the manifest. It removes the kept files as leftovers, and leaves `flushed` as it is.
#[test]
fn a_rollback_leaves_no_damage() {
    let disk = two_objects();
    let manifest = String::from_utf8(disk.read(&Path::new(DIR).join("writer")).unwrap()).unwrap();
    let lines: Vec<&str> = manifest.lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(lines, ["skald-wal", "writer", "committed", "active-from", "crc"]);
    for entry in disk.list(Path::new(DIR)).unwrap().iter().filter(|entry| entry.name.starts_with('0')) {
        disk.remove(&Path::new(DIR).join(&entry.name)).unwrap();
    }
    let recovered = open(&disk);
    assert!(recovered.damage.is_empty());
    assert!(recovered.dir.flushed().is_empty());
}
