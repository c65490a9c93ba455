//! End-to-end tests of the built binary against mock servers.
#![cfg(test)]

mod buckets;
mod command_line;
mod comparing;
mod copying;
mod deleting;
mod erasure;
mod exploring;
mod importing;
mod json_lines;
mod logcli;
mod muting;
mod pushing;
mod querying;
mod support;
mod tailing;
mod tls;
mod trying_rules;
mod users;
