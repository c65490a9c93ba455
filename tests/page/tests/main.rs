//! End-to-end tests of the web UI, each with a browser and its own server, and of Grafana's requests.

mod alerts;
mod causes;
mod clicking;
mod context;
mod counting;
mod exploring;
mod files;
mod finding;
mod first_hour;
mod following;
mod grafana;
mod looking;
mod notices;
mod numbers;
mod other_sites;
mod refusals;
mod returning;
mod rows;
mod rules;
mod searching;
mod tables;
mod times;
mod trouble;
mod typing;
mod users;
