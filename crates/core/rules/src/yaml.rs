//! YAML as Prometheus reads it, on top of a parser that knows no merge keys and sets no limit on the size of aliases.
//!
//! - `mapping`: merge keys and null values.
//! - `anchors`: anchors that are defined more than once.
//! - `walk`: the limit on expansion.
//! - `effort`: the limits on the parser itself.
//! - `quoting`: output that readers of YAML 1.1 understand too.

mod anchors;
mod effort;
pub(crate) mod mapping;
pub(crate) mod quoting;
#[cfg(test)]
mod tests;
mod walk;

use serde::{
    Deserialize,
    de::{DeserializeOwned, Error as _, IgnoredAny},
};
use skald_job::Reservation;
use yaml_serde::{Deserializer, Error};

/// Parses the one document of `text`. Returns `None` if it is empty.
pub(crate) fn parse<T: DeserializeOwned>(text: &str) -> Result<Option<T>, Error> {
    let text = text.trim_start_matches('\u{feff}');
    effort::check(text).map_err(Error::custom)?;
    let _parsed = Reservation::of(effort::bytes(text));
    let text = anchors::make_unique(text)?;
    let _expanded = Reservation::of(if text.contains('*') { walk::check_expansion(&text)? } else { 0 });
    let mut documents = Deserializer::from_str(&text);
    let value = documents.next().map_or(Ok(None), Option::deserialize)?;
    for document in documents {
        skald_job::spend(size_of_val(&document));
        // Prometheus ignores further documents, so that their rules never run.
        if Option::<IgnoredAny>::deserialize(document)?.is_some() {
            return Err(Error::custom("there is more than one document: move what follows '---' to a file of its own"));
        }
    }
    Ok(value)
}
