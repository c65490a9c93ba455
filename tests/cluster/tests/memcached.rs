//! Memcached as a cache tier.
