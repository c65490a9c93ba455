//! The open connections of all ports, within their part of the memory budget and the limit on open files.
//!
//! Refusing new connections would let stalled clients lock everyone out. So when a limit is reached, existing ones are
//! evicted. `usage` estimates the memory of a connection, `eviction` chooses the victims, and `bodies` follows the
//! requests on a connection.

mod bodies;
mod eviction;
#[cfg(test)]
mod tests;
mod usage;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use prometheus_client::metrics::counter::Counter;
use skald_memory::{Memory, Owner, Part, Share, Shortage};
use tokio_util::sync::CancellationToken;

use crate::api::ApiError;
pub(crate) use bodies::{RequestBody, response_body};
use eviction::Load;
use usage::Usage;

/// Memory of an idle connection: its task, and the smallest buffers for reading and writing.
pub(crate) const CONNECTION_BYTES: usize = 32 << 10;

/// Additional memory of a connection with TLS, also during its handshake.
pub const TLS_CONNECTION_BYTES: usize = 64 << 10;

/// Memory of a request without its preamble and body.
const REQUEST_BYTES: usize = 8 << 10;

/// Bounds of the receive window per HTTP/2 connection. The upper one lets four push batches arrive without waiting.
const WINDOW_BYTES_MIN: usize = 1 << 20;
const WINDOW_BYTES_MAX: usize = 16 << 20;

/// The connections of a process. Clones share them.
#[derive(Clone)]
pub(crate) struct Connections(Arc<Shared>);

struct Shared {
    max: Load,
    memory_limit: u64,
    share: Share,
    evictions: Counter,
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    open: BTreeMap<u64, (Usage, CancellationToken)>,
    bytes: usize,
    /// Counts the changes of all connections, which orders them by age.
    events: u64,
}

impl Connections {
    /// Allows `count_max` connections within their part of `memory`.
    pub(crate) fn new(memory: &Memory, count_max: usize, evictions: Counter) -> Self {
        let bytes = usize::try_from(memory.part_max(Part::Connections)).unwrap_or(usize::MAX);
        Self(Arc::new(Shared {
            max: Load { bytes, count: count_max },
            memory_limit: memory.limit(),
            share: memory.share(Part::Connections),
            evictions,
            table: Mutex::default(),
        }))
    }

    pub(crate) fn unlimited() -> Self {
        Self::new(&Memory::unlimited(), usize::MAX, Counter::default())
    }

    /// Adds a connection that needs `bytes` while it is idle.
    pub(crate) fn open(&self, bytes: usize) -> Connection {
        let evicted = CancellationToken::new();
        let mut table = self.0.table.lock();
        table.events += 1;
        let number = table.events;
        table.open.insert(number, (Usage::new(bytes, number), evicted.clone()));
        table.bytes += bytes;
        self.0.enforce_limits(&mut table);
        Connection(Arc::new(Registration { all: Arc::clone(&self.0), number, evicted }))
    }
}

impl Shared {
    fn enforce_limits(&self, table: &mut Table) {
        let load = Load { bytes: table.bytes, count: table.open.len() };
        if load.exceeds(self.max) {
            let usages = table.open.iter().map(|(number, (usage, _))| (*number, usage));
            for number in eviction::victims(usages, self.max) {
                if let Some(evicted) = table.remove(number) {
                    evicted.cancel();
                    self.evictions.inc();
                }
            }
        }
        // A process that is full of other work must still accept connections, if only for `/ready` and `/metrics`.
        self.share.force_hold(table.bytes as u64);
    }
}

impl Table {
    fn remove(&mut self, number: u64) -> Option<CancellationToken> {
        let (usage, evicted) = self.open.remove(&number)?;
        self.bytes -= usage.bytes();
        Some(evicted)
    }
}

/// The account of one connection, and an extension of its requests. The last clone closes it.
#[derive(Clone)]
pub(crate) struct Connection(Arc<Registration>);

struct Registration {
    all: Arc<Shared>,
    number: u64,
    evicted: CancellationToken,
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut table = self.all.table.lock();
        table.remove(self.number);
        self.all.share.force_hold(table.bytes as u64);
    }
}

impl Connection {
    /// Changes the usage, which may evict this connection or others. `change` also gets the number of the event.
    fn update(&self, change: impl FnOnce(&mut Usage, u64)) {
        let table = &mut *self.0.all.table.lock();
        let Some((usage, _)) = table.open.get_mut(&self.0.number) else { return };
        table.events += 1;
        table.bytes -= usage.bytes();
        change(usage, table.events);
        table.bytes += usage.bytes();
        self.0.all.enforce_limits(table);
    }

    /// Reserves `bytes` in total for the preamble that is being received.
    pub(crate) fn hold_preamble(&self, bytes: usize) {
        self.update(|usage, _| usage.preamble = bytes);
    }

    /// Reserves memory for `bytes` that are passed to hyper.
    pub(crate) fn receive(&self, bytes: usize) {
        self.update(|usage, _| usage.receive(bytes, self.window_bytes()));
    }

    /// Reserves a write buffer of at least `bytes`.
    pub(crate) fn hold_message(&self, bytes: usize) {
        self.update(|usage, _| usage.write_buffer = usage.write_buffer.max(bytes));
    }

    /// Names the client, which has passed the login.
    pub(crate) fn set_owner(&self, owner: Owner) {
        self.update(|usage, _| usage.owner = Some(owner));
    }

    /// Counts a request whose preamble takes `preamble_bytes`.
    pub(crate) fn begin_request(&self, preamble_bytes: usize) -> OpenRequest {
        let bytes = REQUEST_BYTES + preamble_bytes;
        self.update(|usage, event| usage.begin_request(bytes, event));
        OpenRequest { connection: self.clone(), bytes }
    }

    /// Bytes of bodies that an HTTP/2 client may send before their handlers read them.
    pub(crate) fn window_bytes(&self) -> usize {
        (self.0.all.max.bytes / 8).clamp(WINDOW_BYTES_MIN, WINDOW_BYTES_MAX)
    }

    pub(crate) fn is_evicted(&self) -> bool {
        self.0.evicted.is_cancelled()
    }

    /// Waits until the connection must close. Its memory is no longer reserved then.
    pub(crate) async fn evicted(&self) {
        self.0.evicted.cancelled().await;
    }

    /// The response to a request on an evicted connection.
    pub(crate) fn refusal(&self) -> ApiError {
        let shortage = Shortage::Full { part: Part::Connections, limit: self.0.all.memory_limit };
        ApiError::unavailable(format!("{shortage} or ulimit -n"), Duration::from_secs(1))
    }
}

/// Counts a request until it is dropped.
pub(crate) struct OpenRequest {
    connection: Connection,
    bytes: usize,
}

impl OpenRequest {
    /// Reserves `bytes` more until the request ends.
    pub(crate) fn grow(&mut self, bytes: usize) {
        self.bytes += bytes;
        self.connection.update(|usage, _| usage.requests += bytes);
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.connection.update(|usage, _| usage.end_request(self.bytes));
    }
}
