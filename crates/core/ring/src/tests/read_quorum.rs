//! Witnesses in the quorum of a read.

use super::{member, view};
use crate::{ReadQuorum, Rings, State};
use skald_model::Writer;

/// One letter per member: `+` answers, `-` fails and `?` is slow. The others answer, but `w` has lost a part of its
/// WAL, `o` a flushed object, and `p` is PENDING. `O` has lost an object and fails. `N` is new and fails, and `P`
/// is PENDING without being new, and fails.
fn quorum(members: &[u8], by_zone: bool) -> ReadQuorum {
    let mut rings = Rings::new();
    for (n, letter) in members.iter().enumerate() {
        let mut instance = member(&format!("i{n}"), ["a", "b", "c"][n % 3]);
        instance.writer = Writer::new(&instance.id);
        match letter {
            b'w' => instance.lose_rows(1000),
            b'p' => instance.state = State::Pending,
            b'N' | b'P' => {
                instance.state = State::Pending;
                instance.registered_ms = 0;
                instance.holds_nothing = *letter == b'N';
            }
            _ => {}
        }
        rings.update("r", instance, 1000).unwrap();
    }
    let mut quorum = view(&rings, 3, by_zone).read_set().quorum();
    for (n, letter) in members.iter().enumerate() {
        let id = format!("i{n}");
        match letter {
            b'?' => {}
            b'-' | b'O' | b'N' | b'P' => quorum.failed(&id, "down"),
            _ => quorum.answered(&id),
        }
        if b"oO".contains(letter) {
            quorum.discount(&Writer::new(&id).unwrap());
        }
    }
    quorum
}

#[test]
fn a_read_is_complete_if_all_answer_or_every_write_has_a_witness() {
    const LETTERS: &[u8] = b"+-?wopO";
    for number in 0..LETTERS.len().pow(4) {
        let members = [0, 1, 2, 3].map(|digit| LETTERS[number / LETTERS.len().pow(digit) % LETTERS.len()]);
        for by_zone in [false, true] {
            let pairs = (0..4).flat_map(|a| (0..a).map(move |b| (a, b)));
            let mut writes = pairs.filter(|(a, b)| !by_zone || a % 3 != b % 3);
            let witnessed = writes.all(|(a, b): (usize, usize)| members[a] == b'+' || members[b] == b'+');
            let all_answer = !members.iter().any(|letter| b"-?O".contains(letter));
            let complete = quorum(&members, by_zone).check().is_ok();
            assert_eq!(complete, witnessed || all_answer, "{} {by_zone}", members.escape_ascii());
        }
    }
}

#[test]
fn a_lost_object_of_a_departed_member_counts_too() {
    for (members, complete) in [(b"+++", true), (b"++-", false)] {
        let mut quorum = quorum(members, true);
        quorum.discount(&Writer::new("departed").unwrap());
        assert_eq!(quorum.check().is_ok(), complete);
    }
}

#[test]
fn the_error_names_those_that_are_missing() {
    for (members, is_lost, text) in [
        ("?--", true, "answer: i1 (down), i2 (down). Start"),
        ("w-?", true, "answer: i1 (down); they may have the last copies of what was lost with the disk of i0."),
        ("o+?", false, "i2 (too slow); they may have the last copies of what was lost with a flushed object of i0."),
        ("----------", true, "i7 (down), and 2 more."),
    ] {
        let quorum = quorum(members.as_bytes(), false);
        let error = quorum.check().unwrap_err().to_string();
        assert!(error.contains(text), "{error}");
        assert_eq!(quorum.is_lost(), is_lost, "{members}");
    }
}

#[test]
fn new_members_neither_fail_nor_complete_a_read() {
    for (members, complete) in
        [("+++NNN", true), ("++-NNN", true), ("w++NNN", true), ("+--NNN", false), ("w+-NNN", false), ("+++PPN", false)]
    {
        for by_zone in [false, true] {
            let checked = quorum(members.as_bytes(), by_zone).check();
            assert_eq!(checked.is_ok(), complete, "{members} {by_zone}");
            assert!(checked.err().is_none_or(|error| !error.to_string().contains("i5")), "{members}");
        }
    }
}

#[test]
fn an_answer_can_be_spared_only_if_the_others_are_witnesses() {
    for (members, can_be_spared) in [("+++", true), ("++?", false), ("++w", false), ("w++", true)] {
        assert_eq!(quorum(members.as_bytes(), false).is_certain_without("i0"), can_be_spared, "{members}");
    }
}
