//! Tests of files with frames.

use skald_disk::{Loss, SimDisk};
use skald_model::LogPosition;

use super::*;
use crate::{Coverage, Location, Manifest, Record, SettledFile};

fn standby(number: u64) -> Record {
    Record { standby: vec!["a frame".into()], ..sample(number, &[]) }
}

fn append(rig: &Rig, record: &Record) -> Option<Location> {
    let (sender, location) = mpsc::channel();
    block_on(rig.wal.append(record.encode().unwrap(), move |at| sender.send(at).unwrap())).ok()?;
    location.recv().ok()
}

fn commit(rig: &Rig, dir: &WalDir) -> Option<()> {
    let Rotated { files, active_from } = rig.rotate().ok()?;
    dir.record_committed(dir.record_frozen(files, active_from, 1).ok()?.seq).ok()
}

#[test]
fn the_stored_samples_open() {
    let page = include_str!("../../../../../docs/format/wal.md");
    let [own, one, two] = ["ing0", "ing1", "ing2"].map(|id| Writer::new(id).unwrap());
    let manifest = Manifest { active_from: 42, kept: [41].into(), ..Manifest::new(own) };
    assert!(page.contains(&manifest.encode()));
    assert_eq!(Manifest::decode(manifest.encode().as_bytes()), Ok(manifest));
    let objects = vec![LogPosition { writer: one.clone(), seq: 7 }, LogPosition { writer: two, seq: 9 }];
    let settled = vec![SettledFile { number: 41, salt: 0x1234_5678, objects }];
    let coverage = Coverage { folded: [(one, 6)].into_iter().collect(), settled };
    assert!(page.contains(&coverage.encode()));
    assert_eq!(Coverage::decode(coverage.encode().as_bytes()), Ok(coverage));
}

#[test]
fn standby_frames_survive_a_commit_and_a_crash_at_any_step() {
    for operations in 0.. {
        let disk = SimDisk::new(operations);
        let recovered = open(&disk);
        let rig = Rig::start(&recovered, SyncMode::Always);
        disk.stop_after(operations);
        let acknowledged: Vec<_> =
            (1..=2).map(standby).filter_map(|record| append(&rig, &record).map(|at| (record, at))).collect();
        let is_done = commit(&rig, &recovered.dir).is_some() && !disk.is_stopped();
        block_on(rig.wal.close());
        disk.crash(Loss::Some);

        let Recovered { dir, frozen, active, kept, .. } = open(&disk);
        let mut replayed = Vec::new();
        for &file in kept.iter().chain(frozen.iter().flat_map(|frozen| &frozen.files)).chain(&active) {
            dir.replay(file, &mut |record, at| replayed.push((record, at))).unwrap();
        }
        assert!(replayed.starts_with(&acknowledged), "after {operations}");
        if is_done {
            assert_eq!(kept, [1]);
            break;
        }
    }
}

#[test]
fn a_kept_file_is_released_only_after_its_memtable() {
    let disk = SimDisk::new(1);
    let recovered = open(&disk);
    let dir = &recovered.dir;
    let rig = Rig::start(&recovered, SyncMode::Always);
    assert!(block_on(rig.append(1)));
    let location = append(&rig, &standby(2)).unwrap();
    assert_eq!(dir.read(location).unwrap(), standby(2));

    dir.release(&[location.file]).unwrap();
    commit(&rig, dir).unwrap();
    assert_eq!(dir.read(location).unwrap(), standby(2), "the file of a memtable is not released");
    assert!(block_on(rig.append(3)));

    dir.release(&[location.file]).unwrap();
    assert!(dir.read(location).is_err());
    assert!(dir.manifest().kept.is_empty());
}

/// Skald 0.6.1 leaves a manifest of version 2 without kept files, and a directory beside it.
#[test]
fn a_volume_with_frames_of_the_last_release_opens() {
    let disk = SimDisk::new(1);
    let fence = Path::new(DIR).join("writer.new");
    disk.create_dir_all(&fence).unwrap();
    let manifest = crate::text::seal("skald-wal 2\nwriter ing0\ncommitted 3\nactive-from 7\n");
    disk.create(&Path::new(DIR).join("writer")).unwrap().append(manifest.as_bytes()).unwrap();

    let recovered = open(&disk);
    assert!(recovered.damage.is_empty());
    assert_eq!(recovered.dir.manifest().committed, 3);
    assert!(disk.metadata(&fence).is_err());
}

#[test]
fn the_loss_of_a_kept_file_is_damage() {
    let disk = SimDisk::new(1);
    let recovered = open(&disk);
    let rig = Rig::start(&recovered, SyncMode::Always);
    append(&rig, &standby(1)).unwrap();
    recovered.dir.record_empty(rig.rotate().unwrap().active_from).unwrap();
    block_on(rig.wal.close());
    recovered.dir.unlock();
    for entry in disk.list(Path::new(DIR)).unwrap().iter().filter(|entry| entry.name.starts_with('0')) {
        disk.remove(&Path::new(DIR).join(&entry.name)).unwrap();
    }
    assert!(recovered.dir.read_file(1).unwrap().1.is_some());
    let again = open(&disk);
    assert_eq!(numbers(&again.dir, &again.kept).1.damage.unwrap().cause, "the file is missing");
}
