//! The batches of the standby frames that reads have needed lately.
//!
//! These are the newest frames, or all those of an owner that is down. Concurrent and successive reads share one copy,
//! which the memory budget bounds.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use skald_memory::{Memory, Part, Share};
use skald_model::StreamBatch;
use skald_replica::{Frame, FrameId};
use skald_wire::RpcError;
use tokio::time::Instant;

/// An unused frame stays as long as it has been in use, within these bounds. The newest frames therefore go quickly,
/// and those of an absent owner last until a dashboard's next refresh.
const UNUSED_MIN: Duration = Duration::from_secs(1);
const UNUSED_MAX: Duration = Duration::from_secs(15);

struct Decoded {
    batches: Arc<[StreamBatch]>,
    bytes: u64,
    decoded_at: Instant,
    used_at: Instant,
}

#[derive(Default)]
struct Cache {
    frames: HashMap<FrameId, Decoded>,
    bytes: u64,
}

pub(crate) struct DecodedFrames {
    cache: Mutex<Cache>,
    memory: Share,
}

impl DecodedFrames {
    pub(super) fn new(memory: &Memory) -> Self {
        Self { cache: Mutex::default(), memory: memory.share(Part::Rows) }
    }

    /// Returns the batches of the frame `id`, which `read` supplies on a miss. Blocking and CPU-bound.
    pub(crate) fn batches(
        &self,
        id: FrameId,
        read: impl FnOnce() -> Result<Frame, RpcError>,
    ) -> Result<Arc<[StreamBatch]>, RpcError> {
        let now = Instant::now();
        // Held throughout, because other reads most likely want the same frame.
        let mut cache = self.cache.lock();
        if let Some(decoded) = cache.frames.get_mut(&id) {
            decoded.used_at = now;
            return Ok(decoded.batches.clone());
        }
        let frame = read()?;
        let bytes = (frame.batch_bytes() + frame.streams().len() * size_of::<StreamBatch>()) as u64;
        self.memory.hold(cache.bytes + bytes).map_err(|shortage| RpcError::Unavailable(shortage.to_string()))?;
        let batches: Arc<[StreamBatch]> =
            frame.batches().map_err(|error| RpcError::Internal(error.to_string()))?.into();
        cache.bytes += bytes;
        cache.frames.insert(id, Decoded { batches: batches.clone(), bytes, decoded_at: now, used_at: now });
        Ok(batches)
    }

    /// Drops the frames that are no longer used, unless a read is at work.
    pub(crate) fn sweep(&self) {
        let Some(mut cache) = self.cache.try_lock() else { return };
        let now = Instant::now();
        cache.frames.retain(|_, decoded| {
            let needed_for = decoded.used_at.duration_since(decoded.decoded_at);
            now.duration_since(decoded.used_at) < needed_for.clamp(UNUSED_MIN, UNUSED_MAX)
        });
        cache.bytes = cache.frames.values().map(|decoded| decoded.bytes).sum();
        self.memory.force_hold(cache.bytes);
    }
}
