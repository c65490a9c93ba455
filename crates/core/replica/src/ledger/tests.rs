//! Who does the work, and when. The simulation in `tests/sim` checks that no history loses a frame.

use skald_model::{LogPosition, TenantId, Writer};

use super::{Covered, FRAMES_MAX, Ledger, Outcome, Patience};
use crate::{FrameId, Receipts, ReplicaId, Trust};

const A: ReplicaId = ReplicaId(1);
const B: ReplicaId = ReplicaId(2);
const C: ReplicaId = ReplicaId(3);
const PATIENCE: Patience = Patience { push_ms: 2, silence_ms: 60, flush_ms: 600, urgent_flush_ms: 30 };

/// The ledger of C with the frames `0..count`, which A owns.
fn ledger(count: u128) -> Ledger<u128> {
    let tenant = TenantId::new("t").unwrap();
    let mut ledger = Ledger::new(C, PATIENCE);
    for frame in 0..count {
        ledger.insert(FrameId(frame), &tenant, &[A, B, C], 0, frame);
    }
    ledger
}

fn ask(ledger: &mut Ledger<u128>, owner: &Receipts, now_ms: u64) -> Outcome<u128> {
    let question = ledger.round(now_ms).questions.remove(&A).unwrap();
    ledger.answered(A, &question, owner.confirm(&question), now_ms)
}

fn owners(ledger: &mut Ledger<u128>, now_ms: u64) -> Vec<ReplicaId> {
    ledger.round(now_ms).questions.into_keys().collect()
}

fn served(ledger: &Ledger<u128>, trust: &Trust) -> Vec<u128> {
    let mut frames: Vec<u128> = ledger.serve("t", trust).frames.into_iter().copied().collect();
    frames.sort_unstable();
    frames
}

#[test]
fn a_read_gets_only_the_frames_that_its_owners_lack() {
    let mut ledger = ledger(3);
    let mut owner = Receipts::new(7);
    owner.stored(FrameId(0), 1);
    let early = owner.progress();
    ask(&mut ledger, &owner, 0);
    owner.stored(FrameId(2), 1);
    ask(&mut ledger, &owner, 0);

    assert_eq!(served(&ledger, &Trust::All), [1]);
    assert_eq!(served(&ledger, &Trust::only([early])), [1, 2]);
    assert_eq!(served(&ledger, &Trust::NOBODY), [0, 1, 2]);
    assert_eq!(ledger.serve("t", &Trust::All).owners, [owner.progress()]);
    assert_eq!(ledger.serve("other", &Trust::All).owners, []);

    owner.withdraw();
    ask(&mut ledger, &owner, 0);
    assert_eq!(served(&ledger, &Trust::All), [0, 1, 2]);
}

#[test]
fn a_frame_is_covered_by_the_last_object_of_its_memtable() {
    let objects = [1, 2].map(|seq| LogPosition { writer: Writer::new("a").unwrap(), seq });
    let mut ledger = ledger(2);
    let mut owner = Receipts::new(7);
    owner.stored(FrameId(1), 5);
    owner.committed(&[5], &objects[0]);
    assert_eq!(ask(&mut ledger, &owner, 1), Outcome { covered: vec![], to_hand_over: vec![] });

    owner.committed(&[5], &objects[1]);
    owner.flushed(&[5]);
    let covered = vec![Covered { frames: vec![1], objects: objects.to_vec() }];
    assert_eq!(ask(&mut ledger, &owner, 2), Outcome { covered, to_hand_over: vec![0] });
}

#[test]
fn silent_and_late_owners_are_passed_over_in_order() {
    let mut ledger = ledger(1);
    ledger.failed(A, 10);
    ledger.failed(A, 69);
    assert_eq!(owners(&mut ledger, 69), [A]);
    ledger.failed(A, 70);
    assert_eq!(owners(&mut ledger, 599), [B]);
    assert_eq!(ledger.round(600).to_take_over, [0]);
}

#[test]
fn a_flush_does_not_wait_for_a_silent_owner() {
    let mut ledger = ledger(1);
    ledger.urge(0);
    ledger.failed(A, 0);
    assert_eq!(owners(&mut ledger, 29), [B]);
    assert_eq!(ledger.round(30).to_take_over, [0]);
}

#[test]
fn a_full_ledger_asks_for_flushes_and_takes_no_more() {
    assert!(!ledger(1).must_own(&[A, B, C]));
    let mut ledger = ledger(FRAMES_MAX as u128);
    assert!(ledger.must_own(&[A, B, C]));
    ledger.round(0);
    assert!(ledger.has_urgent());
}

#[test]
fn doubted_frames_are_unconfirmed_until_their_owner_answers() {
    let mut ledger = ledger(2);
    let mut owner = Receipts::new(7);
    owner.stored(FrameId(0), 1);
    ask(&mut ledger, &owner, 0);
    assert!(ledger.unconfirmed().eq(&[1]));
    ledger.doubt();
    assert!(ledger.unconfirmed().eq(&[0, 1]));
    ask(&mut ledger, &owner, 0);
    assert!(ledger.unconfirmed().eq(&[1]));
}
