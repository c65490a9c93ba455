use std::{assert_matches, cell::Cell, rc::Rc};

use skald_memory::{Memory, Part};

use super::*;

const MIB: usize = 1 << 20;
const LIMITS: Limits = Limits { operations: 10 * MIB, bytes: 200 * MIB };

/// Cancels its job after some checkpoints.
struct Countdown(Memory, Cell<i32>);

impl Host for Countdown {
    fn memory(&self) -> &Memory {
        &self.0
    }

    fn proceed(&self) -> bool {
        self.1.replace(self.1.get() - 1) > 0
    }
}

fn host(memory: &Memory, checkpoints: i32) -> Rc<dyn Host> {
    Rc::new(Countdown(memory.clone(), Cell::new(checkpoints)))
}

fn long_work() {
    (0..1000).for_each(|_| spend(MIB));
}

#[test]
fn a_limit_ends_the_part_and_anything_else_the_job() {
    let memory = Memory::new(100 << 20);
    let too_long = Err(TooCostly::Work(LIMITS.operations));
    assert_eq!(limited(LIMITS, long_work), too_long);
    assert_eq!(run(host(&memory, 100), || limited(LIMITS, long_work)), Ok(too_long));
    assert_eq!(run(host(&memory, 3), || limited(LIMITS, long_work)), Err(Interrupt::Cancelled));
    let result = run(host(&memory, 3), || limited(LIMITS, || drop(Reservation::of(300 * MIB))));
    assert_eq!(result, Ok(Err(TooCostly::Memory(LIMITS.bytes))));
    let result = run(host(&memory, 3), || limited(LIMITS, || drop(Reservation::of(150 * MIB))));
    assert_matches!(result, Err(Interrupt::Shortage(_)));
    assert_eq!(memory.reserved(Part::Queries), 0);
    assert!(!is_limited());
}

#[test]
fn many_small_parts_reach_a_checkpoint() {
    let work = || (0..1000).try_for_each(|_| limited(LIMITS, || spend(1000)));
    assert_eq!(run(host(&Memory::unlimited(), 0), work), Err(Interrupt::Cancelled));
}

#[test]
fn a_reservation_outlives_its_job_and_moves_to_the_next() {
    let memory = Memory::new(100 << 20);
    let mut reservation = run(host(&memory, 0), || Reservation::of(10 * MIB)).unwrap();
    assert_eq!(memory.reserved(Part::Queries), 10 << 20);
    run(host(&memory, 0), || reservation.resize(20 * MIB)).unwrap();
    assert_eq!(memory.reserved(Part::Queries), 20 << 20);
    drop(reservation);
    assert_eq!(memory.reserved(Part::Queries), 0);
}

#[test]
fn an_evicted_job_ends_at_its_next_checkpoint() {
    let memory = Memory::new(100 << 20);
    let result = run(host(&memory, 100), || {
        let _large = Reservation::of(50 * MIB);
        memory.observe(99 << 20);
        long_work();
    });
    assert_matches!(result, Err(Interrupt::Shortage(_)));
}
