//! RFC 5424: `<PRI>1 TIMESTAMP HOSTNAME APP-NAME PROCID MSGID STRUCTURED-DATA TEXT`, with `-` for a missing field.

use skald_timestamps::formats;

use super::tokens;
use crate::{message::Message, structured_data::StructuredData};

pub(super) fn parse<'a>(message: &Message<'a>) -> Option<Message<'a>> {
    let (time, rest) = field(message.text.strip_prefix(b"1 ")?)?;
    let time = match time {
        Some(time) => Some(formats::year_first(time.as_bytes())?.0),
        None => None,
    };
    let (hostname, rest) = field(rest)?;
    // A colon marks a tag. Some devices put only the version and the timestamp before an RFC 3164 header.
    let (app_name, rest) = field(rest).filter(|(name, _)| !name.is_some_and(|name| name.ends_with(':')))?;
    let (proc_id, rest) = field(rest)?;
    let (msg_id, rest) = field(rest)?;
    let (structured_data, text) = structured_data(rest).unwrap_or((StructuredData::default(), rest));
    Some(Message { time, hostname, app_name, proc_id, msg_id, structured_data, text, ..*message })
}

fn field(input: &[u8]) -> Option<(Option<&str>, &[u8])> {
    let (word, rest) = tokens::word(input)?;
    Some(((word != "-").then_some(word), rest))
}

/// Returns `None` if the field is missing, as from Heroku, or malformed, as from Check Point.
fn structured_data(input: &[u8]) -> Option<(StructuredData<'_>, &[u8])> {
    if let Some(rest) = input.strip_prefix(b"-") {
        return Some((StructuredData::default(), tokens::end_of_word(rest)?));
    }
    let (data, rest) = StructuredData::split(input);
    (rest.len() < input.len()).then_some((data, tokens::optional_space(rest)))
}
