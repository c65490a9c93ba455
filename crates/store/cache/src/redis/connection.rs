//! A connection to a single server or to a cluster.

use std::sync::Arc;

use redis::aio::{ConnectionLike, MultiplexedConnection};
use redis::cluster_async::ClusterConnection;
use redis::{Cmd, Pipeline, RedisFuture, Value};
use tokio_util::task::AbortOnDropHandle;

#[derive(Clone)]
pub(super) enum Connection {
    Server {
        connection: MultiplexedConnection,
        /// The task that serves the socket, unless the client library keeps it. It ends with the last clone.
        _driver: Option<Arc<AbortOnDropHandle<()>>>,
    },
    Cluster(ClusterConnection),
}

impl ConnectionLike for Connection {
    fn req_packed_command<'a>(&'a mut self, cmd: &'a Cmd) -> RedisFuture<'a, Value> {
        match self {
            Connection::Server { connection: c, .. } => c.req_packed_command(cmd),
            Connection::Cluster(c) => c.req_packed_command(cmd),
        }
    }

    fn req_packed_commands<'a>(
        &'a mut self,
        pipeline: &'a Pipeline,
        offset: usize,
        count: usize,
    ) -> RedisFuture<'a, Vec<Value>> {
        match self {
            Connection::Server { connection: c, .. } => c.req_packed_commands(pipeline, offset, count),
            Connection::Cluster(c) => c.req_packed_commands(pipeline, offset, count),
        }
    }

    fn get_db(&self) -> i64 {
        match self {
            Connection::Server { connection: c, .. } => c.get_db(),
            Connection::Cluster(c) => c.get_db(),
        }
    }
}
