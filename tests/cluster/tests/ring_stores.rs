//! The ring in Consul and etcd.
