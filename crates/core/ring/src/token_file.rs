//! The token file of an instance. It uses Loki's format: a JSON object with a list of tokens.
//!
//! An instance that returns with this file owns the same keys as before, even under another name. This module only
//! encodes and decodes; the caller does the I/O.

/// Largest accepted file. Loki's files hold up to a few hundred tokens of at most eleven bytes.
const FILE_BYTES_MAX: usize = 64 * 1024;

/// Error from decoding a token file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenFileError {
    /// Not of the form `{"tokens":[1,2,…]}` with numbers that fit 32 bits.
    #[error("malformed token file: expected {{\"tokens\":[…]}}")]
    Malformed,
    /// The list is empty.
    #[error("token file holds no token")]
    Empty,
}

/// Encodes a token file.
pub fn encode_tokens(tokens: &[u32]) -> Vec<u8> {
    let list: Vec<String> = tokens.iter().map(u32::to_string).collect();
    format!("{{\"tokens\":[{}]}}\n", list.join(",")).into_bytes()
}

/// Decodes a token file. If it has several tokens, as Loki's files do, the instance uses the first.
///
/// # Errors
/// When the file is malformed or has no token.
pub fn decode_tokens(bytes: &[u8]) -> Result<Vec<u32>, TokenFileError> {
    let text = std::str::from_utf8(bytes).ok().filter(|t| t.len() <= FILE_BYTES_MAX);
    let list = text.and_then(token_list).ok_or(TokenFileError::Malformed)?.trim();
    if list.is_empty() {
        return Err(TokenFileError::Empty);
    }
    list.split(',').map(|token| token.trim().parse().map_err(|_| TokenFileError::Malformed)).collect()
}

/// Returns the text between the brackets.
fn token_list(text: &str) -> Option<&str> {
    let object = text.trim().strip_circumfix('{', '}')?;
    let value = object.trim().strip_prefix("\"tokens\"")?.trim_start().strip_prefix(':')?;
    value.trim().strip_circumfix('[', ']')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn round_trips_and_refuses() {
        for tokens in [&[7][..], &[0, u32::MAX, 12]] {
            assert_eq!(decode_tokens(&encode_tokens(tokens)).unwrap(), tokens);
        }
        let cases = [
            ("{ \"tokens\": [\n 1, 2 ] }", Ok(vec![1, 2])),
            ("{\"tokens\":[]}", Err(TokenFileError::Empty)),
            ("{\"tokens\":[4294967296]}", Err(TokenFileError::Malformed)),
            ("{\"tokens\":[-1]}", Err(TokenFileError::Malformed)),
            ("", Err(TokenFileError::Malformed)),
            ("{\"tokens\":[1 2]}", Err(TokenFileError::Malformed)),
            ("[1]", Err(TokenFileError::Malformed)),
        ];
        for (text, expect) in cases {
            assert_eq!(decode_tokens(text.as_bytes()), expect, "{text}");
        }
    }
}
