//! Syslog messages (RFC 3164 and RFC 5424) and their framing (RFC 6587).
