//! Seeded histories of appends, freezes and commits, each ended by a crash at a random disk operation.
//!
//! The checker compares the acknowledged pushes with the recovered ones. Disks that only pretend to sync prove that it
//! would catch a missing fdatasync or directory sync.

use std::collections::{BTreeMap, BTreeSet};

use skald_disk::{Loss, SimDisk};
use skald_effort::Random;

use super::*;

/// Histories per test; a failing seed is printed.
const SEEDS: u64 = 150;

/// Returns a number below `bound`, from the upper 53 bits of the next number.
fn below(random: &mut Random, bound: u64) -> u64 {
    (random.next() >> 11) % bound
}

/// Expected state after the next restart.
#[derive(Default)]
struct Oracle {
    /// Acknowledged pushes whose rows are not in the bucket.
    acknowledged: BTreeSet<u64>,
    /// Pushes that failed or got no response.
    uncertain: BTreeSet<u64>,
    /// Rows that each frozen memtable had in memory, by sequence number.
    frozen: BTreeMap<u64, Vec<u64>>,
    /// Pushes in the active memtable.
    active: Vec<u64>,
    committed: u64,
    position: u64,
}

/// Recovers from `disk`, checks the result against the oracle, then runs until the disk stops.
fn run_process(disk: &SimDisk, oracle: &mut Oracle, random: &mut Random, next: &mut u64) -> Result<(), String> {
    let recovered = open(disk);
    let mut found = BTreeSet::new();
    for frozen in &recovered.frozen {
        let (rows, _) = numbers(&recovered.dir, &frozen.files);
        if let Some(expect) = oracle.frozen.get(&frozen.seq) {
            // Rows of unacknowledged pushes may appear, but rows that were in memory must not vanish.
            let missing = expect.iter().any(|n| !rows.contains(n));
            let extra = rows.iter().any(|n| !expect.contains(n) && !oracle.uncertain.contains(n));
            if missing || extra {
                return Err(format!("seq {} had {expect:?}, has {rows:?}", frozen.seq));
            }
        }
        found.extend(rows);
    }
    let manifest = recovered.dir.manifest();
    if manifest.committed < oracle.committed {
        return Err(format!("committed {} was {}", manifest.committed, oracle.committed));
    }
    let (active, report) = numbers(&recovered.dir, &recovered.active);
    if recovered.end < oracle.position {
        return Err("a crash is no rollback".to_owned());
    }
    found.extend(&active);
    let lost: Vec<_> = oracle.acknowledged.difference(&found).collect();
    if !lost.is_empty() {
        return Err(format!("acknowledged and lost: {lost:?}"));
    }
    if report.damage.is_some() || !recovered.damage.is_empty() {
        return Err("a crash is no damage".to_owned());
    }
    // Recovered rows are served to readers, so from now on they must not vanish either.
    oracle.acknowledged.extend(&found);
    oracle.uncertain.clear();
    oracle.frozen = recovered.frozen.iter().map(|f| (f.seq, numbers(&recovered.dir, &f.files).0)).collect();
    oracle.active = active;
    let mut flushed: Vec<u64> = oracle.frozen.keys().copied().collect();

    disk.stop_after(below(random, 120));
    let rig = Rig::start(&recovered, SyncMode::Always);
    while !disk.is_stopped() {
        match below(random, 6) {
            0..=2 => {
                let group: Vec<u64> = (0..=below(random, 4)).map(|i| *next + i).collect();
                *next += group.len() as u64;
                let results =
                    if group.len() == 1 { vec![block_on(rig.append(group[0]))] } else { rig.append_group(&group) };
                for (&number, acknowledged) in group.iter().zip(results) {
                    if acknowledged {
                        oracle.acknowledged.insert(number);
                        oracle.active.push(number);
                    } else {
                        oracle.uncertain.insert(number);
                    }
                }
            }
            3 | 4 => {
                let rotated = rig.rotate().unwrap();
                let rows = std::mem::take(&mut oracle.active);
                match recovered.dir.record_frozen(rotated.files, rotated.active_from, 1) {
                    Ok(frozen) => {
                        oracle.frozen.insert(frozen.seq, rows);
                        flushed.push(frozen.seq);
                    }
                    // The files remain, but may be recovered as either frozen or active.
                    Err(_) => break,
                }
            }
            _ => {
                let Some(&seq) = flushed.first() else { continue };
                // The object is now in the bucket, even if the manifest fails to record it.
                let rows = oracle.frozen.get(&seq).cloned().unwrap_or_default();
                rows.iter().for_each(|n| _ = oracle.acknowledged.remove(n));
                if recovered.dir.record_committed(seq).is_err() {
                    break;
                }
                oracle.frozen.remove(&seq);
                oracle.committed = seq;
                flushed.remove(0);
            }
        }
    }
    block_on(rig.wal.close());
    oracle.position = recovered.dir.position();
    Ok(())
}

fn history(seed: u64, set_up: fn(&SimDisk)) -> Result<(), String> {
    let disk = SimDisk::new(seed);
    set_up(&disk);
    let mut random = Random::new(seed);
    let (mut oracle, mut next) = (Oracle::default(), 1);
    for _ in 0..6 {
        run_process(&disk, &mut oracle, &mut random, &mut next)?;
        disk.crash(if below(&mut random, 2) == 0 { Loss::Everything } else { Loss::Some });
    }
    run_process(&disk, &mut oracle, &mut random, &mut next)
}

#[test]
fn acknowledged_pushes_survive_every_crash() {
    for seed in 0..skald_effort::cases(SEEDS) {
        history(seed, |_| ()).unwrap_or_else(|e| panic!("seed {seed}: {e}"));
    }
}

#[test]
fn a_log_without_fdatasync_is_caught() {
    let caught = (0..20).filter(|&seed| history(seed, |disk| disk.lie_about_data_sync(true)).is_err()).count();
    assert!(caught > 10, "{caught} of 20");
}

#[test]
fn a_log_without_directory_sync_is_caught() {
    let caught = (0..20).filter(|&seed| history(seed, |disk| disk.lie_about_dir_sync(true)).is_err()).count();
    assert!(caught > 10, "{caught} of 20");
}
