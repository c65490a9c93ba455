//! Syslog senders.
