//! Listeners for syslog.
