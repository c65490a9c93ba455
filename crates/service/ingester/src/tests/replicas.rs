//! Three ingesters with one ring and one bucket.

use skald_model::StreamBatch;
use skald_replica::{Frame, FrameId, ReplicaId};
use skald_wire::api::IngesterGrpc;

use super::*;

const IDS: [&str; 3] = ["ing-0", "ing-1", "ing-2"];

pub(super) struct Peers {
    pub(super) gossip: Gossip,
    reachable: Mutex<BTreeMap<&'static str, Arc<Ingester>>>,
    /// A port that is bound, and refuses connections.
    closed: tokio::net::TcpSocket,
}

impl Peers {
    pub(super) fn client(&self, id: &str) -> Arc<dyn IngesterApi> {
        if let Some(ingester) = self.reachable.lock().get(id) {
            return ingester.clone();
        }
        let address = format!("http://{}", self.closed.local_addr().unwrap());
        Arc::new(IngesterGrpc::new(tonic::transport::Endpoint::from_shared(address).unwrap().connect_lazy()))
    }
}

pub(super) struct Trio {
    pub(super) worlds: [World; 3],
    peers: Arc<Peers>,
}

impl Trio {
    /// Starts ingesters that keep their rows in the WAL when they stop. `adjust` may change their settings first.
    pub(super) async fn start(adjust: impl FnOnce(&mut [World; 3])) -> Self {
        let common = World::new(1);
        let now_ns = common.now_ns.clone();
        let closed = tokio::net::TcpSocket::new_v4().unwrap();
        closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let gossip = Gossip::in_process(Clock::new(move || now_ns.load(Relaxed)));
        let peers = Arc::new(Peers { gossip, reachable: Mutex::default(), closed });
        let mut worlds = [0, 1, 2].map(|number| World {
            id: IDS[number],
            memory: common.memory.clone(),
            store: common.store.clone(),
            now_ns: common.now_ns.clone(),
            incarnations: AtomicU64::new(number as u64 * 100),
            replication_factor: 3,
            peers: Some(peers.clone()),
            ..World::without_final_flush()
        });
        adjust(&mut worlds);
        let trio = Self { worlds, peers };
        for number in 0..IDS.len() {
            trio.start_one(number).await;
        }
        trio
    }

    pub(super) fn ingester(&self, number: usize) -> Arc<Ingester> {
        self.peers.reachable.lock()[IDS[number]].clone()
    }

    pub(super) async fn start_one(&self, number: usize) {
        let ingester = self.worlds[number].start().await;
        self.peers.reachable.lock().insert(IDS[number], ingester);
    }

    pub(super) async fn stop(&self, number: usize) {
        let ingester = self.peers.reachable.lock().remove(IDS[number]).unwrap();
        self.worlds[number].stop(&ingester).await;
    }

    /// Shuts an ingester down as a signal does. The others reach it until it has stopped.
    pub(super) async fn terminate(&self, number: usize) {
        self.ingester(number).shutdown().await;
        self.stop(number).await;
    }

    /// Pushes a frame that the first ingester owns to the ingesters `to`. It has a row for each of `apps`.
    pub(super) async fn push(&self, number: u64, apps: &[&str], to: &[usize]) -> Vec<Row> {
        let rows: Vec<Row> =
            apps.iter().map(|app| (app.to_string(), number as i64, format!("line {number}"))).collect();
        let batches = rows.iter().map(|(app, at, line)| batch(app, number, &[(*at, line.clone())]));
        let batches: Vec<_> = batches.map(|bytes| StreamBatch::decode(bytes).unwrap()).collect();
        let frames = vec![Frame::encode(FrameId(number.into()), &IDS.map(ReplicaId::of), &batches).bytes().clone()];
        let request = pb::FramePush { tenant: "t".into(), distributor: "d".into(), number, frames, hand_over: false };
        for replica in to {
            self.ingester(*replica).push_frames(request.clone()).await.unwrap();
        }
        rows
    }

    /// The rows of all flushed objects, sorted and with their copies.
    pub(super) async fn bucket_rows(&self) -> Vec<Row> {
        let mut rows = self.worlds[0].bucket_rows().await;
        rows.sort();
        rows
    }
}
