//! `common.ring.kvstore`: the ring in Consul or etcd.
