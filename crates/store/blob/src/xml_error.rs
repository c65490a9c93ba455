//! The XML documents in which S3 and Azure describe an error.

use crate::upload::ERROR_TEXT_BYTES_MAX;

/// The readable part of an XML error: its code and message, and any text after the document.
pub(crate) fn error_text(text: &str) -> String {
    let mut message = match (element_text(text, "Code"), element_text(text, "Message")) {
        (Some(code), Some(message)) => format!("{code}: {message}"),
        (Some(code), None) => code.to_owned(),
        _ => text.trim().to_owned(),
    };
    if let Some((_, after)) = text.rsplit_once("</Error>") {
        message.push_str(after.trim_end());
    }
    let end = (0..=message.len().min(ERROR_TEXT_BYTES_MAX)).rev().find(|&end| message.is_char_boundary(end));
    message.truncate(end.unwrap_or(0));
    message
}

/// Trimmed text of the first element `tag` in `xml`.
fn element_text<'a>(xml: &'a str, tag: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(&format!("<{tag}>"))?;
    rest.split_once('<').map(|(text, _)| text.trim())
}
