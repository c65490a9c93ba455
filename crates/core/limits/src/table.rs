//! Lookup of a tenant's limits: the defaults, plus complete sets for tenants with overrides.

use std::{collections::HashMap, sync::Arc};

use skald_model::{Labels, TenantId};

use crate::Limits;

/// An immutable lookup table; a reload builds a new one and swaps it in.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LimitsTable {
    default: Arc<Limits>,
    tenants: HashMap<TenantId, Arc<Limits>>,
}

impl LimitsTable {
    /// A table in which every tenant has `default`.
    pub fn new(default: Limits) -> Self {
        Self { default: Arc::new(default), tenants: HashMap::new() }
    }

    /// A table in which `tenants` have sets of their own. A set is complete: the defaults are
    /// already merged into it.
    pub fn with_tenants(default: Limits, tenants: impl IntoIterator<Item = (TenantId, Limits)>) -> Self {
        let tenants = tenants.into_iter().map(|(tenant, limits)| (tenant, Arc::new(limits))).collect();
        Self { default: Arc::new(default), tenants }
    }

    /// The limits of `tenant`.
    pub fn for_tenant(&self, tenant: &TenantId) -> &Arc<Limits> {
        self.tenants.get(tenant).unwrap_or(&self.default)
    }

    /// The limits of the tenants without a set of their own.
    pub fn defaults(&self) -> &Limits {
        &self.default
    }

    /// Tenants with a set of their own, in no order.
    pub fn tenants(&self) -> impl Iterator<Item = (&TenantId, &Arc<Limits>)> {
        self.tenants.iter()
    }

    /// A hash of every tenant's `ingestion_tenant_shard_size`, which processes can compare. It is never 0.
    pub fn shard_sizes_hash(&self) -> u32 {
        let default = self.default.ingestion_tenant_shard_size;
        let sizes = self.tenants().map(|(tenant, limits)| (tenant.as_str(), limits.ingestion_tenant_shard_size));
        // No tenant has this name.
        let sizes = sizes.filter(|&(_, size)| size != default).chain([("|", default)]);
        Labels::from_pairs(sizes.map(|(tenant, size)| (tenant, size.to_string()))).hash64() as u32 | 1
    }
}

#[cfg(test)]
mod tests {
    use super::{Limits, LimitsTable};
    use skald_model::TenantId;

    #[test]
    fn tenants_differ_and_others_have_the_default() {
        let (a, b) = (TenantId::new("a").unwrap(), TenantId::new("b").unwrap());
        let own = Limits { max_query_series: 7, ..Limits::default() };
        let table = LimitsTable::with_tenants(Limits::default(), [(a.clone(), own)]);
        assert_eq!(table.for_tenant(&a).max_query_series, 7);
        assert_eq!(table.for_tenant(&b).max_query_series, 500);
        assert_eq!(table.tenants().count(), 1);
    }

    #[test]
    fn only_shard_sizes_change_their_hash() {
        let sized = |ingestion_tenant_shard_size| Limits { ingestion_tenant_shard_size, ..Limits::default() };
        let hash = |default, tenant, own| {
            LimitsTable::with_tenants(sized(default), [(TenantId::new(tenant).unwrap(), sized(own))]).shard_sizes_hash()
        };
        assert_eq!(hash(6, "a", 6), LimitsTable::new(sized(6)).shard_sizes_hash());
        let hashes = [hash(6, "a", 6), hash(3, "a", 3), hash(6, "a", 3), hash(6, "b", 3), hash(3, "a", 6)];
        assert_eq!(std::collections::HashSet::from(hashes).len(), hashes.len());
    }
}
