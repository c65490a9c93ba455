//! Where rules are: in the bucket, or in local files.

mod bucket;
mod local;

use std::{collections::BTreeMap, fmt, sync::Arc};

use skald_blob::BlobError;
use skald_model::TenantId;
use skald_rules::RuleGroup;
use xxhash_rust::xxh3::xxh3_64;

pub(crate) use bucket::{BucketRules, key_of};
pub(crate) use local::LocalRules;

/// The name of a group in the whole cluster.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct GroupKey {
    pub(crate) tenant: TenantId,
    pub(crate) namespace: String,
    pub(crate) group: String,
}

impl GroupKey {
    /// Where the group stands in the ring.
    pub(crate) fn token(&self) -> u32 {
        xxh3_64(self.to_string().as_bytes()) as u32
    }

    /// The value of the label `rule_group` of metrics.
    pub(crate) fn label(&self) -> String {
        format!("{};{}", self.namespace, self.group)
    }
}

impl fmt::Display for GroupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.tenant, self.namespace, self.group)
    }
}

/// All groups, by tenant, namespace and name.
pub(crate) type RuleSet = BTreeMap<GroupKey, Arc<RuleGroup>>;

/// What a look into the store brought.
#[derive(Debug, Default)]
pub(crate) struct Loaded {
    pub(crate) rules: RuleSet,
    /// Tenants with rules that cannot be read; what was last read of those still holds.
    pub(crate) broken: std::collections::BTreeSet<TenantId>,
}

/// Why the store did not do what it was asked.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RuleStoreError {
    #[error(transparent)]
    Blob(#[from] BlobError),
    #[error("rules are read from files (ruler.storage.local.directory): change them there")]
    ReadOnly,
    #[error("{0}")]
    Files(#[from] std::io::Error),
}

/// The rules' home.
pub(crate) enum RuleStore {
    Bucket(BucketRules),
    Local(LocalRules),
}

impl RuleStore {
    /// The groups of one tenant, or of all.
    pub(crate) async fn load(&self, tenant: Option<&TenantId>) -> Result<Loaded, RuleStoreError> {
        match self {
            Self::Bucket(rules) => rules.load(tenant).await,
            Self::Local(rules) => rules.load(tenant).await,
        }
    }

    /// Creates a group or puts another in its place.
    pub(crate) async fn put(&self, key: &GroupKey, group: &RuleGroup) -> Result<(), RuleStoreError> {
        match self {
            Self::Bucket(rules) => rules.put(key, group).await,
            Self::Local(_) => Err(RuleStoreError::ReadOnly),
        }
    }

    /// Removes groups.
    pub(crate) async fn delete(&self, keys: &[GroupKey]) -> Result<(), RuleStoreError> {
        match self {
            Self::Bucket(rules) => rules.delete(keys).await,
            Self::Local(_) => Err(RuleStoreError::ReadOnly),
        }
    }
}
