//! Rights in tenants. A user of the file has one role. The user of a token may have several.

use std::collections::{BTreeMap, BTreeSet};

use skald_limits::QueryLimits;
use skald_model::TenantId;

use crate::{
    Right,
    selectors::{ANY_TENANT, Selectors, Tenants, parse_tenant},
};

/// The source of a role, from the most specific to the least.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    /// The entry for this user or subject.
    Own,
    Group,
    Claims,
}

/// Rights that apply in certain tenants, to certain streams.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Role {
    pub(crate) origin: Origin,
    pub(crate) tenants: Tenants,
    pub(crate) rights: BTreeSet<Right>,
    pub(crate) selectors: Selectors,
    pub(crate) limits: QueryLimits,
}

impl Role {
    pub(crate) fn parse(
        origin: Origin,
        tenants: &[String],
        rights: &[Right],
        selectors: &BTreeMap<String, String>,
    ) -> Result<Self, String> {
        let role = Self {
            origin,
            tenants: tenants.iter().map(|id| parse_tenant(id)).collect::<Result<_, _>>()?,
            rights: rights.iter().copied().collect(),
            selectors: Selectors::parse(selectors)?,
            limits: QueryLimits::default(),
        };
        role.selectors.check(&role.tenants)?;
        role.check_rights(&role.selectors)?;
        Ok(role)
    }

    /// Checks that no right shows what `selectors` hide.
    pub(crate) fn check_rights(&self, selectors: &Selectors) -> Result<(), String> {
        match self.rights.iter().find(|right| right.is_cluster_wide() && !selectors.is_empty()) {
            Some(right) => {
                Err(format!("selectors cannot be combined with the right \"{right}\", which covers all streams"))
            }
            None => Ok(()),
        }
    }

    pub(crate) fn has(&self, right: Right) -> bool {
        self.rights.iter().any(|own| own.includes(right))
    }

    pub(crate) fn reaches(&self, tenant: &TenantId) -> bool {
        self.tenants.contains(tenant) || self.tenants.contains(ANY_TENANT)
    }
}
