//! The roles of a process, as its health report names them.

use std::ops::{BitAnd, BitOr};

use skald_ring::{COMPACTOR_RING, DISTRIBUTOR_RING, INDEX_GATEWAY_RING, INGESTER_RING, RULER_RING, SCHEDULER_RING};

/// A set of roles. The bits travel in health reports, and never change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Roles(pub(crate) u32);

/// The name of each role and its ring, in the order of the bits.
pub(crate) const ROLES: [(&str, Option<&str>); 9] = [
    ("distributor", Some(DISTRIBUTOR_RING)),
    ("ingester", Some(INGESTER_RING)),
    ("querier", None),
    ("query-frontend", None),
    ("query-scheduler", Some(SCHEDULER_RING)),
    ("index-gateway", Some(INDEX_GATEWAY_RING)),
    ("compactor", Some(COMPACTOR_RING)),
    ("ruler", Some(RULER_RING)),
    ("kafka", None),
];

impl Roles {
    pub(crate) const DISTRIBUTOR: Self = Self(1);
    pub(crate) const INGESTER: Self = Self(1 << 1);
    pub(crate) const QUERIER: Self = Self(1 << 2);
    pub(crate) const FRONTEND: Self = Self(1 << 3);
    pub(crate) const GATEWAY: Self = Self(1 << 5);
    pub(crate) const COMPACTOR: Self = Self(1 << 6);
    pub(crate) const RULER: Self = Self(1 << 7);
    pub(crate) const KAFKA: Self = Self(1 << 8);
    /// The roles of `-target=all`.
    pub(crate) const ALL: Self = Self(Self::KAFKA.0 - 1);
    /// Rulers and consumers of Kafka are optional.
    pub(crate) const REQUIRED: Self = Self(Self::RULER.0 - 1);

    /// The roles with these names, as in `-target`.
    pub fn named<'a>(names: impl IntoIterator<Item = &'a str>) -> Self {
        let bits = names.into_iter().filter_map(|name| ROLES.iter().position(|(role, _)| *role == name));
        Self(bits.fold(0, |all, bit| all | 1 << bit))
    }

    /// The names of the roles.
    pub fn names(self) -> impl Iterator<Item = &'static str> {
        self.each().map(|role| ROLES[role.0.trailing_zeros() as usize].0)
    }

    pub(crate) fn each(self) -> impl Iterator<Item = Self> {
        (0..ROLES.len()).map(|bit| Self(1 << bit)).filter(move |role| self.overlaps(*role))
    }

    pub(crate) const fn overlaps(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

impl BitOr for Roles {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

impl BitAnd for Roles {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }
}
