//! Floors stay small however many tenants have one.

use crate::{FLOOR_SLOTS, Floors, Rings, decode, floor_name, floor_slot};

#[test]
fn no_tenant_gets_a_lower_floor_and_the_state_is_bounded() {
    let tenants = || (1..=20_000u64).map(|generation| (format!("tenant-{generation}"), generation));
    let mut floors = Floors::default();
    for (tenant, generation) in tenants().rev() {
        floors.raise(floor_slot(&tenant), generation);
    }
    assert!(!floors.raise(FLOOR_SLOTS, 1));
    let mut rings = Rings::new();
    for (slot, generation) in floors.iter() {
        rings.raise_generation(&floor_name(slot), generation, 0);
    }
    let message = rings.encode();
    assert!(message.len() < 20_000, "{}", message.len());
    let received = decode(&message).unwrap();
    for (tenant, generation) in tenants() {
        assert!(floors.of(&tenant) >= generation);
        assert_eq!(received.floor(&tenant), floors.of(&tenant));
    }
}
