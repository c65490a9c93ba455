//! Alignment of templates of different lengths. Tokens common to both are kept in order, and the rest become gaps.

use crate::{
    template::Template,
    tokens::{Kind, Token},
};

/// The tokens that two templates have in common, with gaps for the rest.
pub(crate) fn aligned<'a>(a: &Template<'a>, b: &Template<'a>) -> Vec<Token<'a>> {
    let pairs = without_empty_gaps(common(&a.tokens, &b.tokens), a, b);
    let (mut tokens, mut end) = (Vec::with_capacity(pairs.len()), (0, 0));
    for &(i, j) in &pairs {
        if (i, j) != end {
            tokens.push(Token::GAP);
        }
        let mut token = a.tokens[i];
        token.merge(&b.tokens[j]);
        tokens.push(token);
        end = (i + 1, j + 1);
    }
    if end != (a.tokens.len(), b.tokens.len()) {
        tokens.push(Token::GAP);
    }
    tokens
}

/// Returns the longest common subsequence, as pairs of indexes.
fn common(a: &[Token<'_>], b: &[Token<'_>]) -> Vec<(usize, usize)> {
    let begins = a.iter().zip(b).take_while(|(a, b)| same(a, b)).count();
    let (rest_a, rest_b) = (&a[begins..], &b[begins..]);
    let ends = rest_a.iter().rev().zip(rest_b.iter().rev()).take_while(|(a, b)| same(a, b)).count();
    let (rest_a, rest_b) = (&rest_a[..rest_a.len() - ends], &rest_b[..rest_b.len() - ends]);
    // lengths[i][j] is the common weight of rest_a[i..] and rest_b[j..]. Words weigh more than other tokens.
    let width = rest_b.len() + 1;
    let mut lengths = vec![0u32; (rest_a.len() + 1) * width];
    for i in (0..rest_a.len()).rev() {
        for j in (0..rest_b.len()).rev() {
            let skip = lengths[(i + 1) * width + j].max(lengths[i * width + j + 1]);
            let weight = if rest_a[i].is_fixed_word() { 4 } else { 1 };
            let take = if same(&rest_a[i], &rest_b[j]) { lengths[(i + 1) * width + j + 1] + weight } else { 0 };
            lengths[i * width + j] = skip.max(take);
        }
    }
    let mut pairs: Vec<(usize, usize)> = (0..begins).map(|i| (i, i)).collect();
    let (mut i, mut j) = (0, 0);
    while i < rest_a.len() && j < rest_b.len() {
        let here = lengths[i * width + j];
        if here == lengths[(i + 1) * width + j] {
            i += 1;
        } else if here == lengths[i * width + j + 1] {
            j += 1;
        } else {
            pairs.push((begins + i, begins + j));
            (i, j) = (i + 1, j + 1);
        }
    }
    pairs.extend((0..ends).rev().map(|end| (a.len() - 1 - end, b.len() - 1 - end)));
    pairs
}

fn same(a: &Token<'_>, b: &Token<'_>) -> bool {
    match (a.kind, b.kind) {
        (Kind::Space, Kind::Space) => true,
        (Kind::Sign, Kind::Sign) => a.text == b.text,
        (Kind::Word | Kind::Value, Kind::Word | Kind::Value) => {
            a.varies && b.varies || a.kind == Kind::Value && b.kind == Kind::Value || a.text == b.text
        }
        _ => false,
    }
}

/// A gap must match at least one byte. If only one template has tokens between two pairs, one of the pairs is absorbed
/// into the gap, preferably not a word of the message.
fn without_empty_gaps(pairs: Vec<(usize, usize)>, a: &Template<'_>, b: &Template<'_>) -> Vec<(usize, usize)> {
    let mut kept: Vec<(usize, usize)> = Vec::with_capacity(pairs.len());
    let end = (a.tokens.len(), b.tokens.len());
    for next in pairs.into_iter().chain([end]) {
        let mut is_kept = true;
        loop {
            let begin = kept.last().map_or((0, 0), |(i, j)| (i + 1, j + 1));
            if (next.0 == begin.0) == (next.1 == begin.1) {
                break;
            }
            let last_is_word = kept.last().is_none_or(|(i, _)| a.tokens[*i].is_fixed_word());
            if next != end && last_is_word {
                is_kept = false;
                break;
            }
            if kept.pop().is_none() {
                break;
            }
        }
        if is_kept && next != end {
            kept.push(next);
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Line, template::shapes, tests::never_cancelled};

    #[test]
    fn common_tokens_are_kept() {
        let table = [
            ("a b c", "a b c", "a b c"),
            ("a b", "a x b", "a<_>b"),
            ("a b", "a b c d", "a <_>"),
            ("b", "a b", "<_>"),
            ("msg=\"one two\" ok", "msg=\"three\" ok", "msg=\"<_>\" ok"),
            ("msg=\"\" ok", "msg=\"three\" ok", "msg=<_>\" ok"),
            ("x y z", "p q", "<_> <_>"),
            ("open file: no", "open the file: no", "open<_>file: no"),
        ];
        for (a, b, expect) in table {
            for (a, b) in [(a, b), (b, a)] {
                let lines = [a, b].map(|text| Line::new(text.as_bytes(), ""));
                let mut templates = shapes(&lines, &mut never_cancelled).unwrap();
                if let [a, b] = &templates[..] {
                    templates = vec![Template { tokens: aligned(a, b), group: "", lines: vec![0, 1], weight: 2 }];
                }
                assert_eq!(templates[0].pattern(&lines), expect, "{a} | {b}");
            }
        }
    }
}
