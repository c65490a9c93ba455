//! Selectors by tenant. A mistake in them must never leave a tenant unrestricted.

use std::collections::{BTreeMap, BTreeSet};

use skald_model::TenantId;

use crate::Bound;

/// Wildcard for all tenants in a user's tenants and selectors.
pub const ANY_TENANT: &str = "*";

/// [`ANY_TENANT`] is a valid tenant id, and may be among them.
pub(crate) type Tenants = BTreeSet<TenantId>;

/// The selector of [`ANY_TENANT`] applies to all tenants, in addition to their own.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Selectors(BTreeMap<TenantId, Bound>);

impl Selectors {
    pub(crate) fn parse(texts: &BTreeMap<String, String>) -> Result<Self, String> {
        let mut bounds = BTreeMap::new();
        for (id, selector) in texts {
            let id = parse_tenant(id)?;
            let bound = Bound::parse(selector).map_err(|error| format!("the selector for \"{id}\": {error}"))?;
            bounds.insert(id, bound);
        }
        Ok(Self(bounds))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn tenants(&self) -> impl Iterator<Item = &TenantId> {
        self.0.keys()
    }

    /// The selector that is written for `tenant`, without that of the wildcard.
    pub(crate) fn own(&self, tenant: &str) -> Bound {
        self.0.get(tenant).cloned().unwrap_or_default()
    }

    /// Checks that each selector is for one of `tenants`. A mistyped tenant would leave the real one unrestricted.
    pub(crate) fn check(&self, tenants: &Tenants) -> Result<(), String> {
        match self.unlisted(tenants) {
            Some(id) if !tenants.contains(ANY_TENANT) => {
                Err(format!("there is a selector for \"{id}\", which is not among the user's tenants"))
            }
            _ => Ok(()),
        }
    }

    /// Returns the bound in `tenant`, for a user of `tenants`.
    ///
    /// # Errors
    /// The tenant of a selector that may be meant for `tenant`. The wildcard lets any name pass [`Selectors::check`].
    pub(crate) fn bound(&self, tenant: &TenantId, tenants: &Tenants) -> Result<Bound, TenantId> {
        match self.unlisted(tenants) {
            Some(id) if !self.0.contains_key(tenant) => Err(id.clone()),
            _ => Ok(self.own(ANY_TENANT).and(&self.own(tenant.as_str()))),
        }
    }

    fn unlisted(&self, tenants: &Tenants) -> Option<&TenantId> {
        self.0.keys().find(|id| id.as_str() != ANY_TENANT && !tenants.contains(id.as_str()))
    }
}

pub(crate) fn parse_tenant(id: &str) -> Result<TenantId, String> {
    match TenantId::new(id) {
        Ok(tenant) if tenant.as_str() == id => Ok(tenant),
        // Tenant ids in headers may have metadata after a colon. Here "team:a" would silently grant "team".
        Ok(_) => Err(format!("the tenant {id:?} contains unsupported character ':'")),
        Err(error) => Err(format!("the tenant {id:?}: {error}")),
    }
}
