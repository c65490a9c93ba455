//! Calls between processes. A call runs in the process that has the address, and fails if that one dies.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use async_trait::async_trait;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use skald_ring::{Callee, Incarnation, Instance};
use skald_wire::{
    RpcError,
    api::{ClientFactory, CompactorApi, GatewayApi, IngesterApi, RpcStream, SchedulerApi},
    pb,
};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;

use crate::{
    coverage::{Coverage, FLUSH_IN_LOOKUP, MEMORY_SECTION_READ, PUSH_IN_LOOKUP},
    environment::{Faults, Role, SLOW_LATENCY},
    fault::Fault,
    process::{TICK, keep},
};

/// Time after which a call over a cut link fails, as in the program: a new one, and one that was under way.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(8);

/// Interval at which a call under way looks whether its link is cut.
const LINK_POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The part of its response to `bounds` that an ingester reads after the others. In a real process, other threads run
/// in between. A simulated one has none, so the network joins two responses.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ReadLate {
    Sums,
    Arrivals,
}

pub(crate) struct Network {
    pub(crate) ingesters: Listeners<dyn IngesterApi>,
    pub(crate) gateways: Listeners<dyn GatewayApi>,
    pub(crate) compactors: Listeners<dyn CompactorApi>,
    pub(crate) schedulers: Listeners<dyn SchedulerApi>,
    faults: Faults,
    coverage: Coverage,
    /// The address at which pushes get lost, so that replicas differ.
    lossy_address: Mutex<Option<String>>,
    ignores_callees: AtomicBool,
    read_late: Mutex<Option<ReadLate>>,
}

impl Network {
    pub(crate) fn new(faults: Faults, coverage: Coverage) -> Self {
        Self {
            ingesters: Listeners::default(),
            gateways: Listeners::default(),
            compactors: Listeners::default(),
            schedulers: Listeners::default(),
            faults,
            coverage,
            lossy_address: Mutex::default(),
            ignores_callees: AtomicBool::default(),
            read_late: Mutex::default(),
        }
    }

    pub(crate) fn ingester_clients(self: &Arc<Self>, caller: Role) -> ClientFactory<dyn IngesterApi> {
        let network = Arc::clone(self);
        Arc::new(move |member| Arc::new(network.connect(caller, &network.ingesters, member)))
    }

    pub(crate) fn gateway_clients(self: &Arc<Self>, caller: Role) -> ClientFactory<dyn GatewayApi> {
        let network = Arc::clone(self);
        Arc::new(move |member| Arc::new(network.connect(caller, &network.gateways, member)))
    }

    pub(crate) fn compactor_clients(self: &Arc<Self>, caller: Role) -> ClientFactory<dyn CompactorApi> {
        let network = Arc::clone(self);
        Arc::new(move |member| Arc::new(network.connect(caller, &network.compactors, member)))
    }

    pub(crate) fn scheduler_clients(self: &Arc<Self>, caller: Role) -> ClientFactory<dyn SchedulerApi> {
        let network = Arc::clone(self);
        Arc::new(move |member| Arc::new(network.connect(caller, &network.schedulers, member)))
    }

    /// Makes the ingester at `to` answer at `from` too.
    pub(crate) fn redirect(&self, from: &str, to: &str) {
        let mut listeners = self.ingesters.0.lock();
        let listener = Arc::clone(&listeners[to]);
        listeners.insert(from.to_owned(), listener);
    }

    pub(crate) fn lose_pushes_to(&self, address: Option<String>) {
        *self.lossy_address.lock() = address;
    }

    pub(crate) fn read_late(&self, part: ReadLate) {
        *self.read_late.lock() = Some(part);
    }

    /// Breaks the protocol: whoever has the address answers.
    pub(crate) fn ignore_callees(&self) {
        self.ignores_callees.store(true, Relaxed);
    }

    /// Releases the services, which refer back to the network.
    pub(crate) fn clear(&self) {
        self.ingesters.0.lock().clear();
        self.gateways.0.lock().clear();
        self.compactors.0.lock().clear();
        self.schedulers.0.lock().clear();
    }

    fn connect<T: ?Sized>(&self, caller: Role, listeners: &Listeners<T>, member: &Instance) -> Connection<T> {
        let meant = member.callee(None);
        let listener = listeners.0.lock().get(&member.addr).cloned();
        Connection {
            caller,
            listener: listener.filter(|listener| meant.matches(&listener.callee) || self.ignores_callees.load(Relaxed)),
            loses_pushes: self.lossy_address.lock().as_ref() == Some(&member.addr),
            read_late: *self.read_late.lock(),
            faults: Arc::clone(&self.faults),
            coverage: self.coverage.clone(),
        }
    }
}

/// The servers of one API, by address.
pub(crate) struct Listeners<T: ?Sized>(Mutex<HashMap<String, Arc<Listener<T>>>>);

impl<T: ?Sized> Default for Listeners<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: ?Sized> Listeners<T> {
    /// Serves `service` from the calling process.
    pub(crate) fn listen(&self, role: Role, incarnation: Incarnation, service: Arc<T>) {
        let callee = Callee { cluster: None, incarnation: Some(incarnation) };
        let died = CancellationToken::new();
        keep(died.clone().drop_guard());
        self.0
            .lock()
            .insert(role.address(), Arc::new(Listener { role, process: Handle::current(), died, callee, service }));
    }
}

struct Listener<T: ?Sized> {
    role: Role,
    process: Handle,
    died: CancellationToken,
    callee: Callee,
    service: Arc<T>,
}

struct Connection<T: ?Sized> {
    caller: Role,
    listener: Option<Arc<Listener<T>>>,
    loses_pushes: bool,
    read_late: Option<ReadLate>,
    faults: Faults,
    coverage: Coverage,
}

impl<T: ?Sized + 'static> Connection<T> {
    fn listener(&self) -> Result<&Listener<T>, RpcError> {
        let alive = self.listener.as_deref().filter(|listener| !listener.died.is_cancelled());
        alive.ok_or_else(|| unavailable("call refused"))
    }

    fn has(&self, fault: Fault) -> bool {
        self.faults.lock().contains_key(&fault)
    }

    /// Returns once the link to `callee` is cut.
    fn until_cut(&self, callee: Role) -> impl Future<Output = ()> + use<T> {
        let (faults, cut) = (Arc::clone(&self.faults), Fault::NoCalls(self.caller, callee));
        async move {
            while !faults.lock().contains_key(&cut) {
                tokio::time::sleep(LINK_POLL_INTERVAL).await;
            }
        }
    }

    async fn call<R, F>(&self, call: impl FnOnce(Arc<T>) -> F) -> Result<R, RpcError>
    where
        R: Send + 'static,
        F: Future<Output = Result<R, RpcError>> + Send + 'static,
    {
        let listener = self.listener()?;
        if self.has(Fault::NoCalls(self.caller, listener.role)) {
            return Err(time_out(listener.role, CONNECT_TIMEOUT).await);
        }
        let (is_slow, work) = (self.has(Fault::Slow(listener.role)), call(Arc::clone(&listener.service)));
        let running = listener.process.spawn(async move {
            if is_slow {
                tokio::time::sleep(SLOW_LATENCY).await;
            }
            work.await
        });
        tokio::select! {
            biased;
            response = running => response.map_err(|_| unavailable("connection reset"))?,
            () = self.until_cut(listener.role) => Err(time_out(listener.role, KEEPALIVE_TIMEOUT).await),
        }
    }

    /// Ends `messages` when the callee dies, or with an error some time after the link is cut.
    fn while_alive<M: Send + 'static>(&self, messages: RpcStream<M>) -> Result<RpcStream<M>, RpcError> {
        let Listener { role, died, .. } = self.listener()?;
        let callee = *role;
        let messages = messages.take_until(Box::pin(self.until_cut(callee)));
        let messages = stream::unfold(messages, move |mut messages| async move {
            let message = match messages.next().await {
                Some(message) => message,
                None => {
                    messages.take_result()?;
                    Err(time_out(callee, KEEPALIVE_TIMEOUT).await)
                }
            };
            Some((message, messages))
        });
        Ok(messages.take_until(died.clone().cancelled_owned()).boxed())
    }
}

async fn time_out(callee: Role, after: Duration) -> RpcError {
    tokio::time::sleep(after).await;
    RpcError::Unavailable(format!("the connection to {} timed out", callee.id()))
}

fn unavailable(reason: &str) -> RpcError {
    RpcError::Unavailable(reason.to_owned())
}

#[async_trait]
impl IngesterApi for Connection<dyn IngesterApi> {
    async fn push(&self, request: pb::PushBatches) -> Result<pb::PushOutcome, RpcError> {
        if self.loses_pushes {
            return Err(unavailable("push lost"));
        }
        self.call(|ingester| async move { ingester.push(request).await }).await
    }

    async fn push_frames(&self, request: pb::FramePush) -> Result<pb::PushOutcome, RpcError> {
        if self.loses_pushes {
            return Err(unavailable("push lost"));
        }
        self.call(|ingester| async move { ingester.push_frames(request).await }).await
    }

    async fn probe(&self, request: pb::Padding) -> Result<pb::Padding, RpcError> {
        self.call(|ingester| async move { ingester.probe(request).await }).await
    }

    async fn confirm(&self, request: pb::ConfirmRequest) -> Result<pb::ConfirmResponse, RpcError> {
        self.call(|ingester| async move { ingester.confirm(request).await }).await
    }

    /// Delivers all parts at once. A querier's thread that waited for another process would stall all clocks.
    async fn query(&self, request: pb::QueryRows) -> Result<RpcStream<pb::QueryRowsPart>, RpcError> {
        let parts = self.call(|ingester| async move { Ok(ingester.query(request).await?.collect::<Vec<_>>().await) });
        Ok(stream::iter(parts.await?).boxed())
    }

    /// Runs in the caller's process, for the same reason.
    async fn read_section(&self, request: pb::SectionRanges) -> Result<pb::SectionBytes, RpcError> {
        let listener = self.listener()?;
        if self.has(Fault::Hung(listener.role)) || self.has(Fault::NoCalls(self.caller, listener.role)) {
            return Err(unavailable("call timed out"));
        }
        self.coverage.note(MEMORY_SECTION_READ);
        listener.service.read_section(request).await
    }

    async fn streams(&self, request: pb::Selection) -> Result<pb::StreamsResponse, RpcError> {
        self.call(|ingester| async move { ingester.streams(request).await }).await
    }

    async fn bounds(&self, request: pb::BoundsRequest) -> Result<pb::BoundsResponse, RpcError> {
        let (read_late, coverage) = (self.read_late, self.coverage.clone());
        let response = self.call(|ingester| async move {
            let first = ingester.bounds(request.clone()).await?;
            let Some(read_late) = read_late else { return Ok(first) };
            tokio::time::sleep(TICK * 6).await;
            let second = ingester.bounds(request).await?;
            if second.arrivals != first.arrivals {
                coverage.note(PUSH_IN_LOOKUP);
            }
            if second.need != first.need {
                coverage.note(FLUSH_IN_LOOKUP);
            }
            Ok(match read_late {
                ReadLate::Sums => {
                    pb::BoundsResponse { sums: second.sums, need: second.need, reliance: second.reliance, ..first }
                }
                ReadLate::Arrivals => pb::BoundsResponse { arrivals: second.arrivals, ..first },
            })
        });
        response.await
    }

    async fn tail(&self, request: pb::TailRequest) -> Result<RpcStream<pb::TailPart>, RpcError> {
        self.while_alive(self.call(|ingester| async move { ingester.tail(request).await }).await?)
    }
}

#[async_trait]
impl GatewayApi for Connection<dyn GatewayApi> {
    async fn view(&self, request: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        self.call(|gateway| async move { gateway.view(request).await }).await
    }

    async fn committed(&self, notice: pb::CommitNotice) -> Result<(), RpcError> {
        self.call(|gateway| async move { gateway.committed(notice).await }).await
    }

    async fn rooted(&self, notice: pb::RootNotice) -> Result<(), RpcError> {
        self.call(|gateway| async move { gateway.rooted(notice).await }).await
    }

    async fn seen(&self) -> Result<pb::CommitVector, RpcError> {
        self.call(|gateway| async move { gateway.seen().await }).await
    }
}

#[async_trait]
impl CompactorApi for Connection<dyn CompactorApi> {
    async fn merge_part(&self, request: pb::MergePartRequest) -> Result<pb::MergePartResponse, RpcError> {
        self.call(|compactor| async move { compactor.merge_part(request).await }).await
    }

    async fn run_share(&self, request: pb::RunShareRequest) -> Result<pb::RunShareResponse, RpcError> {
        self.call(|compactor| async move { compactor.run_share(request).await }).await
    }

    async fn pending_retention(&self) -> Result<Vec<pb::PendingChange>, RpcError> {
        self.call(|compactor| async move { compactor.pending_retention().await }).await
    }

    async fn apply_retention(&self, request: pb::ApplyRetentionRequest) -> Result<(), RpcError> {
        self.call(|compactor| async move { compactor.apply_retention(request).await }).await
    }
}

#[async_trait]
impl SchedulerApi for Connection<dyn SchedulerApi> {
    async fn execute(&self, request: pb::ExecuteRequest) -> Result<pb::TaskOutcome, RpcError> {
        self.call(|scheduler| async move { scheduler.execute(request).await }).await
    }

    async fn work(&self, messages: RpcStream<pb::WorkerMessage>) -> Result<RpcStream<pb::SchedulerMessage>, RpcError> {
        self.while_alive(self.call(|scheduler| async move { scheduler.work(messages).await }).await?)
    }
}
