//! The work of sick members, and the way of their reports through older versions.

use super::{member, view};
use crate::{
    Health::{self, Sick, Unknown, Well},
    Incarnation, Instance, RingView, Rings, decode,
};

fn ring(healths: [Health; 3]) -> RingView {
    let mut rings = Rings::new();
    for (id, health) in ["a", "b", "c"].into_iter().zip(healths) {
        rings.update("r", Instance { health, ..member(id, "") }, 1000).unwrap();
    }
    view(&rings, 1, false)
}

#[test]
fn only_the_keys_of_a_sick_member_move_and_only_to_a_well_one() {
    // The members that get the keys of `a`.
    for (healths, expect) in [
        ([Well, Well, Well], "a"),
        ([Unknown, Well, Well], "a"),
        ([Sick, Well, Well], "bc"),
        ([Sick, Unknown, Well], "c"),
        ([Sick, Unknown, Unknown], "a"),
        ([Sick, Sick, Sick], "a"),
    ] {
        let view = ring(healths);
        let mut heirs = std::collections::BTreeSet::new();
        for token in 0..200 {
            let owner = view.owners(token, 1).remove(0);
            let assignee = view.assignee(token).unwrap();
            if owner.id == "a" {
                heirs.insert(assignee.id.clone());
            } else {
                assert_eq!(assignee.id, owner.id, "{healths:?}");
            }
        }
        assert_eq!(heirs.into_iter().collect::<String>(), expect, "{healths:?}");
        assert_eq!(view.has_yielded("a"), expect != "a", "{healths:?}");
    }
}

#[test]
fn health_is_part_of_the_version_that_older_members_pass_on() {
    let incarnation = Some(Incarnation { started_ms: 1_800_000_000_000, random: u64::MAX });
    let encode = |instance| Rings::new().update("r", instance, 1).unwrap().encode();
    for (health, relayed_version) in [(Unknown, "0.7.0"), (Well, "0.7.0+well"), (Sick, "0.7.0+sick")] {
        let own = encode(Instance { health, incarnation, version: "0.7.0".into(), ..member("a", "") });
        let relayed = encode(Instance { incarnation, version: relayed_version.into(), ..member("a", "") });
        assert_eq!(own, relayed);
        let rings = decode(&relayed).unwrap();
        let found = &rings.get("r", "a").unwrap().instance;
        assert_eq!((found.health, found.version.as_str(), found.incarnation), (health, "0.7.0", incarnation));
    }
}
