//! The ring in Consul or etcd.
