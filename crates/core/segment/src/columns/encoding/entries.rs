//! The values of a dictionary, which are decoded on first use. They are most of a head, and a query needs few of them.

use std::{cell::OnceCell, ops::Deref};

use skald_model::SegmentFormat;

use super::{
    DICTIONARY_VALUES_MAX,
    payload::{HeadReader, HeadText},
};

/// The values of a dictionary, in the order of their codes.
#[derive(Clone, Debug)]
pub(crate) struct Entries<'a> {
    head: &'a [u8],
    start: usize,
    end: usize,
    count: usize,
    format: SegmentFormat,
    texts: OnceCell<Vec<HeadText>>,
}

impl<'a> Entries<'a> {
    pub(super) fn take(head: &mut HeadReader<'a>) -> Option<Self> {
        let count = head.reader.count().filter(|&count| (1..=DICTIONARY_VALUES_MAX).contains(&count))?;
        let start = head.reader.position();
        head.skip_texts(count)?;
        Some(Self {
            head: head.bytes,
            start,
            end: head.reader.position(),
            count,
            format: head.format,
            texts: OnceCell::new(),
        })
    }

    /// Returns the values, each after its length.
    pub(crate) fn encoded(&self) -> &[u8] {
        &self.head[self.start..self.end]
    }

    fn decode(&self) -> Option<Vec<HeadText>> {
        let mut head = HeadReader::new(self.head, self.format);
        head.reader.take(self.start)?;
        let mut texts = vec![HeadText::EMPTY; self.count];
        for text in &mut texts {
            *text = head.text()?;
        }
        Some(texts)
    }
}

impl Deref for Entries<'_> {
    type Target = [HeadText];

    fn deref(&self) -> &[HeadText] {
        self.texts.get_or_init(|| self.decode().expect("the first reader of a head checks its texts"))
    }
}
