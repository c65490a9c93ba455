//! Probes of the bucket features that Skald relies on.
//!
//! Some servers ignore `If-None-Match`, and some check it without a lock. In both cases two compactors could win the
//! same commit, and rows would be lost. Other servers reject the header, or lack suffix ranges.

use bytes::Bytes;
use futures::future::join_all;

use crate::{BlobError, BlobStore, check_key};

/// Concurrent creates in the race. With this many, the racy server that we measured had several winners in 97 % of the
/// rounds.
const RACERS: usize = 8;

/// Size of a read or write that tests the connection. A link that drops large packets lets a small one pass.
const TRANSFER_BYTES: usize = 16 << 10;

/// Result of [`probe_create_only`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ProbeResult {
    /// A create of an existing key fails, and only one of several concurrent creates wins.
    Atomic,
    /// A second create succeeded: the server ignores the condition. Do not use it.
    Ignored,
    /// Several concurrent creates succeeded: the server checks without a lock. Do not use it.
    Racy {
        /// Number of successful creates.
        winners: usize,
    },
    /// The server stores objects, but lacks a feature that every flush or query needs. Do not use it.
    Unsuitable {
        /// The missing feature.
        lacks: &'static str,
        /// The server's error.
        error: BlobError,
    },
    /// The bucket is unreachable or rejects every request, so its guarantees are unknown.
    Unreachable(BlobError),
}

const CREATE: &str = "create an object only where there is none (If-None-Match: *, or hard links in a directory)";
/// Other stores are suitable only in some versions or set-ups, so the message names none of them.
const SUITABLE: &str = "such as Amazon S3; docs/object-stores.md lists others, with their conditions";
const SUFFIX: &str = "read the end of an object";

impl ProbeResult {
    /// The reason not to use the bucket, with advice. `None` if the bucket is suitable or its guarantees are unknown.
    pub fn problem(&self) -> Option<String> {
        let finding = match self {
            Self::Atomic | Self::Unreachable(_) => return None,
            Self::Unsuitable { lacks, error } => {
                return Some(format!(
                    "the object store cannot be used, it does not {lacks}: {error}; use one that does ({SUITABLE}), \
                     or a volume with storage_config.backend: filesystem"
                ));
            }
            Self::Ignored => "it overwrites an object although the request says If-None-Match: *".to_owned(),
            Self::Racy { winners } => {
                format!(
                    "of {RACERS} simultaneous requests with If-None-Match: * to create one object {winners} succeeded"
                )
            }
        };
        Some(format!(
            "the object store cannot be shared by several writers, who would overwrite one another's commits: \
             {finding}; use a store with conditional creates ({SUITABLE}), a shared volume with \
             storage_config.backend: filesystem, or a single process: target all, without memberlist.join_members"
        ))
    }

    /// Whether a process that is the only writer can still use the bucket.
    pub fn serves_one_writer(&self) -> bool {
        !matches!(self, Self::Unsuitable { .. })
    }
}

/// Tests conditional creates and suffix reads on a few small objects under `probe/`, and removes them.
pub async fn probe_create_only(store: &dyn BlobStore) -> ProbeResult {
    let name = random_key();
    let keys = [format!("{name}-twice"), format!("{name}-race")];
    let result = match probe(store, &keys).await {
        Ok(result) => result,
        Err(e) => ProbeResult::Unreachable(e),
    };
    // Leftovers are harmless, and a bucket without permission to delete is still usable.
    let _ = store.delete(&keys).await;
    result
}

/// Checks that an object can be created now. Use it after [`probe_create_only`] has passed.
pub async fn probe_write(store: &dyn BlobStore) -> Result<(), BlobError> {
    let key = format!("{}-again", random_key());
    let result = create_own(store, &key, vec![0; TRANSFER_BYTES].into()).await;
    let _ = store.delete(&[key]).await;
    result
}

/// Checks listing and suffix reads below `prefix`, without writing. Other prefixes may hold foreign objects that cannot
/// be listed or read.
pub async fn probe_read(store: &dyn BlobStore, prefix: &str) -> Result<(), BlobError> {
    let found = store.list(prefix, None, 1).await?;
    let Some(object) = found.first().filter(|o| o.size > 0 && check_key(&o.key).is_ok()) else { return Ok(()) };
    match store.get_suffix(&object.key, object.size.min(TRANSFER_BYTES as u64)).await {
        Ok(_) | Err(BlobError::NotFound { .. } | BlobError::NotServed { .. }) => Ok(()),
        Err(e) => Err(e),
    }
}

/// Checks that objects can be deleted.
pub async fn probe_delete(store: &dyn BlobStore) -> Result<(), BlobError> {
    store.delete(&[random_key()]).await
}

/// A random key, so that processes that start together do not collide.
#[allow(clippy::disallowed_methods, reason = "only has to differ between processes; nothing is simulated here")]
fn random_key() -> String {
    format!("probe/{:016x}", rand::random::<u64>())
}

const FIRST: Bytes = Bytes::from_static(b"first");

/// Creates an object under a key private to this probe, so that an existing object counts as success.
async fn create_own(store: &dyn BlobStore, key: &str, body: Bytes) -> Result<(), BlobError> {
    match store.create(key, body).await {
        Ok(()) | Err(BlobError::AlreadyExists { .. }) => Ok(()),
        Err(unknown @ BlobError::Ambiguous { .. }) => match store.get(key).await {
            Ok(_) => Ok(()),
            Err(BlobError::NotFound { .. }) => Err(unknown),
            Err(e) => Err(e),
        },
        Err(e) => Err(e),
    }
}

async fn probe(store: &dyn BlobStore, [twice, race]: &[String; 2]) -> Result<ProbeResult, BlobError> {
    match create_own(store, twice, FIRST).await {
        Ok(()) => {}
        Err(e) if e.is_transient() || matches!(e, BlobError::Ambiguous { .. }) => return Err(e),
        // A plain put shows whether the server rejects the condition or all writes.
        Err(error) => {
            let taken = store.put(twice, FIRST).await.is_ok();
            return if taken { Ok(ProbeResult::Unsuitable { lacks: CREATE, error }) } else { Err(error) };
        }
    }
    let wrong = |reason: String| BlobError::Other { key: twice.clone(), reason };
    let suffix = match store.get_suffix(twice, 3).await {
        Ok((end, 5)) if end == FIRST.slice(2..) => Ok(()),
        Ok((end, size)) => Err(wrong(format!("{} bytes of {size} instead of 3 of 5", end.len()))),
        Err(e @ (BlobError::Other { .. } | BlobError::InvalidRange { .. })) => Err(e),
        Err(e) => return Err(e),
    };
    if let Err(error) = suffix {
        return Ok(ProbeResult::Unsuitable { lacks: SUFFIX, error });
    }
    let second = store.create(twice, Bytes::from_static(b"second")).await;
    if second.is_ok() || store.get(twice).await? != FIRST {
        return Ok(ProbeResult::Ignored);
    }
    if let Err(e) = second
        && !matches!(e, BlobError::AlreadyExists { .. } | BlobError::Ambiguous { .. })
    {
        return Err(e);
    }
    let racers = (0..RACERS).map(|i| store.create(race, Bytes::from(format!("racer {i}"))));
    let winners = join_all(racers).await.into_iter().filter(Result::is_ok).count();
    // Zero winners are possible, because some servers give every racer an ambiguous conflict.
    Ok(if winners <= 1 { ProbeResult::Atomic } else { ProbeResult::Racy { winners } })
}
