//! The rule store, in the bucket, in local files or in both.

mod bucket;
mod local;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use skald_blob::BlobError;
use skald_model::TenantId;
use skald_rules::RuleGroup;
use skald_server::JobError;
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    deadline::{LOAD, REQUEST, within},
    quota::QuotaExceeded,
};
use bucket::ROOT;
pub(crate) use bucket::{BucketRules, key_of};
pub(crate) use local::LocalRules;

/// Cluster-wide identity of a group.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct GroupKey {
    pub(crate) tenant: TenantId,
    pub(crate) namespace: String,
    pub(crate) group: String,
}

impl GroupKey {
    /// Token of the group in the ring.
    pub(crate) fn token(&self) -> u32 {
        xxh3_64(self.to_string().as_bytes()) as u32
    }

    /// Value of the `rule_group` metric label.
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

/// Result of loading the store.
#[derive(Debug, Default)]
pub(crate) struct Loaded {
    pub(crate) rules: RuleSet,
    /// Those of `rules` that come from files.
    pub(crate) in_files: RuleSet,
    /// Warnings about files that do not have the effect that their author expects.
    pub(crate) warnings: BTreeSet<String>,
    /// Tenants with unreadable rules. The last valid version of those rules stays in effect.
    pub(crate) broken: BTreeSet<TenantId>,
    /// The groups in the bucket that are unreadable.
    pub(crate) broken_groups: Vec<GroupKey>,
    unreadable: BTreeSet<Source>,
}

/// The place of a group in the store.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Source {
    Object(String),
    File { tenant: TenantId, namespace: String },
}

impl Loaded {
    /// Returns true if the group's object or file is unreadable, so that its absence does not mean removal.
    pub(crate) fn is_unreadable(&self, key: &GroupKey) -> bool {
        if !self.broken.contains(&key.tenant) {
            return false;
        }
        let file = Source::File { tenant: key.tenant.clone(), namespace: key.namespace.clone() };
        let is_in_bucket = self.rules.contains_key(key) && !self.in_files.contains_key(key);
        self.unreadable.contains(&file) && !is_in_bucket || self.unreadable.contains(&Source::Object(key_of(ROOT, key)))
    }

    /// Adds the groups in `files` to those of the bucket, which win for equal names.
    fn add_files(&mut self, files: Self) {
        self.broken.extend(files.broken);
        self.unreadable.extend(files.unreadable);
        self.warnings.extend(files.warnings);
        for (key, group) in files.rules {
            let stored = self.rules.get(&key);
            if stored.is_none() && !self.broken_groups.contains(&key) {
                self.rules.insert(key.clone(), Arc::clone(&group));
                self.in_files.insert(key, group);
            } else if stored != Some(&group) {
                self.warnings.insert(format!(
                    "the rule group {key} in ruler.rules_directory has no effect, because the bucket has a group of \
                     the same name; to use the file, delete that group through the API"
                ));
            }
        }
    }
}

/// Failure of the rule store.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RuleStoreError {
    #[error(transparent)]
    Blob(#[from] BlobError),
    #[error("rules are read from files (ruler.storage.local.directory): change them there")]
    ReadOnly,
    #[error("these rules are read from a file in ruler.rules_directory: remove them there")]
    InFiles,
    #[error("{0}")]
    Files(#[from] std::io::Error),
    #[error(transparent)]
    Quota(#[from] QuotaExceeded),
    #[error(transparent)]
    Job(#[from] JobError),
}

/// Storage of rule groups.
pub(crate) enum RuleStore {
    /// The API writes to the bucket. `files` are those of `ruler.rules_directory`.
    Bucket { bucket: Box<BucketRules>, files: Option<LocalRules> },
    /// Only files. The API is read-only.
    Local(LocalRules),
}

impl RuleStore {
    /// Loads the groups of one tenant, or of all tenants.
    pub(crate) async fn load(&self, tenant: Option<&TenantId>) -> Result<Loaded, RuleStoreError> {
        match self {
            Self::Bucket { bucket, files } => {
                let mut loaded = within(LOAD, ROOT, bucket.load(tenant)).await?;
                if let Some(files) = files {
                    loaded.add_files(files.load_or_recall(tenant).await);
                }
                Ok(loaded)
            }
            Self::Local(files) => Ok(files.load(tenant).await?),
        }
    }

    /// Creates or replaces a group.
    pub(crate) async fn put(&self, key: &GroupKey, group: &RuleGroup) -> Result<(), RuleStoreError> {
        match self {
            Self::Bucket { bucket, .. } => within(REQUEST, ROOT, bucket.put(key, group)).await,
            Self::Local(_) => Err(RuleStoreError::ReadOnly),
        }
    }

    /// Removes groups.
    pub(crate) async fn delete(&self, keys: &[GroupKey]) -> Result<(), RuleStoreError> {
        match self {
            Self::Bucket { bucket, .. } => within(LOAD, ROOT, bucket.delete(keys)).await,
            Self::Local(_) => Err(RuleStoreError::ReadOnly),
        }
    }
}
