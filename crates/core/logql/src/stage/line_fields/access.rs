//! The fields of access logs in the common and the combined format:
//!
//! ```text
//! [prefix] [vhost] client ident user [time] "request" status size ["referer" ["agent"]] [anything]
//! ```
//!
//! The grammar asks its [`Text`] only about single bytes. So it also reads all lines of a stored shape at once, as long
//! as their values cannot have these bytes.

use std::ops::Range;

use memchr::{memchr, memrchr};
use skald_model::LineCondition;

/// The names of the fields, in the order of a line.
pub const NAMES: [&str; 10] =
    ["vhost", "client", "user", "method", "path", "protocol", "status", "size", "referer", "agent"];

/// The text between the time and the request.
const LANDMARK: &[u8] = b"] \"";

/// Returns a condition that every access log meets, also in a wrapper, where any of its bytes may be escaped.
pub(crate) fn condition() -> LineCondition {
    LineCondition::any([LANDMARK, br"] \", br"\u00"].map(LineCondition::literal))
}

/// The answer differs between the lines that a [`Text`] stands for.
pub struct Undecided;

/// One line, or an example of many.
pub trait Text {
    fn end(&self) -> usize;

    /// Returns the first position of `byte` from `start` on.
    fn find(&self, byte: u8, start: usize) -> Result<Option<usize>, Undecided>;

    /// Returns the last position of `byte` before `end`.
    fn find_back(&self, byte: u8, end: usize) -> Result<Option<usize>, Undecided>;

    /// Returns whether the text has `byte` at position `at`.
    fn has(&self, byte: u8, at: usize) -> Result<bool, Undecided>;

    /// Returns whether a part of the text [`is_status`].
    fn is_status(&self, place: Range<usize>) -> Result<bool, Undecided>;
}

pub fn is_status(text: &[u8]) -> bool {
    matches!(text, [b'1'..=b'5', b'0'..=b'9', b'0'..=b'9'])
}

impl Text for [u8] {
    fn end(&self) -> usize {
        self.len()
    }

    fn find(&self, byte: u8, start: usize) -> Result<Option<usize>, Undecided> {
        Ok(memchr(byte, &self[start..]).map(|distance| start + distance))
    }

    fn find_back(&self, byte: u8, end: usize) -> Result<Option<usize>, Undecided> {
        Ok(memrchr(byte, &self[..end]))
    }

    fn has(&self, byte: u8, at: usize) -> Result<bool, Undecided> {
        Ok(self.get(at) == Some(&byte))
    }

    fn is_status(&self, place: Range<usize>) -> Result<bool, Undecided> {
        Ok(is_status(&self[place]))
    }
}

/// The places of the fields in one line. Those of missing fields are empty.
#[derive(Clone, Default)]
pub struct Request {
    vhost: Range<usize>,
    client: Range<usize>,
    user: Range<usize>,
    /// The method, the path and the protocol.
    words: [Range<usize>; 3],
    status: Range<usize>,
    /// The size, the referer and the agent.
    rest: [Range<usize>; 3],
    /// The start of the text that may have further fields. Clients write parts of a request, so a line of the plain
    /// format has none before its end.
    pub free_text: usize,
}

impl Request {
    /// Returns the name and the place of each field.
    pub fn fields(&self) -> impl Iterator<Item = (&'static str, Range<usize>)> {
        let Self { vhost, client, user, words: [method, path, protocol], status, rest: [size, referer, agent], .. } =
            self.clone();
        let places = [vhost, client, user, method, path, protocol, status, size, referer, agent];
        NAMES.into_iter().zip(places).filter(|(_, place)| !place.is_empty())
    }
}

/// Returns the fields of `text`, or `None` if it is no access log.
pub fn read<T: Text + ?Sized>(text: &T) -> Result<Option<Request>, Undecided> {
    let Some(quote) = text.find(b'"', 0)? else { return Ok(None) };
    // The quoted values of pairs may look like anything.
    if quote == 0 || text.has(b'=', quote - 1)? {
        return Ok(None);
    }
    let mut reader = Reader { text, at: 0, request: Request::default() };
    let has_plain_head = reader.plain_head()?;
    if !has_plain_head && !reader.prefixed_head(quote)? {
        return Ok(None);
    }
    let start = reader.at;
    let has_words = reader.request_of_words()? && reader.status()?;
    if !has_words {
        (reader.at, reader.request.words) = (start, Default::default());
        if reader.until(b"\" ")?.is_none() || !reader.status()? {
            return Ok(None);
        }
    }
    reader.rest()?;
    let free_text = if has_plain_head && has_words { reader.at } else { 0 };
    Ok(Some(Request { free_text, ..reader.request }))
}

struct Reader<'t, T: ?Sized> {
    text: &'t T,
    at: usize,
    request: Request,
}

impl<T: Text + ?Sized> Reader<'_, T> {
    /// Reads from the start of the line through the quote before the request.
    fn plain_head(&mut self) -> Result<bool, Undecided> {
        let Some([client, _, user, _]) = self.each_until([b" ", b" ", b" [", LANDMARK])? else { return Ok(false) };
        (self.request.client, self.request.user) = (client, user);
        Ok(true)
    }

    /// Reads backwards from the first `quote`, since any text may come before the client.
    fn prefixed_head(&mut self, quote: usize) -> Result<bool, Undecided> {
        if !self.ends_with(b"] ", quote)? {
            return Ok(false);
        }
        let Some(bracket) = self.text.find_back(b'[', quote)? else { return Ok(false) };
        let Some(user) = self.word_before(bracket)? else { return Ok(false) };
        // Servers have no `ident` to log, and its dash tells these lines from prose.
        if !self.ends_with(b" - ", user.start)? {
            return Ok(false);
        }
        let Some(client) = self.word_before(user.start - b"- ".len())? else { return Ok(false) };
        if let Some(word) = self.word_before(client.start)?
            && (word.start == 0 || self.ends_with(b" F ", word.start)?)
        {
            // Nothing but CRI's prefix comes before a virtual host.
            self.request.vhost = word;
        }
        (self.request.client, self.request.user, self.at) = (client, user, quote + 1);
        Ok(true)
    }

    fn request_of_words(&mut self) -> Result<bool, Undecided> {
        let words = self.each_until([b" ", b" ", b"\" "])?;
        Ok(words.map(|words| self.request.words = words).is_some())
    }

    fn status(&mut self) -> Result<bool, Undecided> {
        let Some(status) = self.until(b" ")? else { return Ok(false) };
        self.request.status = status.clone();
        self.text.is_status(status)
    }

    /// Reads the fields after the status. The line may end after any of them, or within one.
    fn rest(&mut self) -> Result<(), Undecided> {
        for (number, after) in [&b" \""[..], b"\" \"", b"\""].into_iter().enumerate() {
            let end = self.text.find(after[0], self.at)?.unwrap_or(self.text.end());
            self.request.rest[number] = self.at..end;
            if !self.starts_with(after, end)? {
                self.at = self.text.end().min(end + 1);
                break;
            }
            self.at = end + after.len();
        }
        Ok(())
    }

    fn each_until<const N: usize>(&mut self, ends: [&[u8]; N]) -> Result<Option<[Range<usize>; N]>, Undecided> {
        let mut places = [const { 0..0 }; N];
        for (place, end) in places.iter_mut().zip(ends) {
            let Some(found) = self.until(end)? else { return Ok(None) };
            *place = found;
        }
        Ok(Some(places))
    }

    /// Reads up to the first byte of `end`, which must follow there in full.
    fn until(&mut self, end: &[u8]) -> Result<Option<Range<usize>>, Undecided> {
        let Some(found) = self.text.find(end[0], self.at)? else { return Ok(None) };
        let start = std::mem::replace(&mut self.at, found + end.len());
        Ok(self.starts_with(end, found)?.then_some(start..found))
    }

    /// Returns the word that a space separates from the position `end`.
    fn word_before(&self, end: usize) -> Result<Option<Range<usize>>, Undecided> {
        if !self.ends_with(b" ", end)? {
            return Ok(None);
        }
        let space = self.text.find_back(b' ', end - 1)?;
        Ok(Some(space.map_or(0, |space| space + 1)..end - 1))
    }

    fn starts_with(&self, bytes: &[u8], start: usize) -> Result<bool, Undecided> {
        self.has_all(bytes.iter().copied().zip(start..))
    }

    fn ends_with(&self, bytes: &[u8], end: usize) -> Result<bool, Undecided> {
        let is_inside = bytes.len() <= end;
        Ok(self.has_all(bytes.iter().rev().copied().zip((0..end).rev()))? && is_inside)
    }

    fn has_all(&self, bytes: impl Iterator<Item = (u8, usize)>) -> Result<bool, Undecided> {
        for (byte, at) in bytes {
            if !self.text.has(byte, at)? {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
