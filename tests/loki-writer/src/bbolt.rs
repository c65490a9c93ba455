//! bbolt files with the one bucket `index`.

const PAGE_BYTES: usize = 256;

/// Pairs in a leaf: few, so that small files have a branch page.
const LEAF_PAIRS: usize = 3;

type Pair = (Vec<u8>, Vec<u8>);

/// Encodes an unpacked file. Up to three pairs make an inline bucket, more a tree.
pub fn bbolt(pairs: &[Pair]) -> Vec<u8> {
    let mut file = vec![0; 2 * PAGE_BYTES];
    let bucket = if pairs.len() <= LEAF_PAIRS {
        [vec![0; 16], leaf(pairs, 0)].concat()
    } else {
        let leaves: Vec<u64> = pairs.chunks(LEAF_PAIRS).map(|pairs| append(&mut file, leaf(pairs, 0))).collect();
        let mut branch = header(1, leaves.len());
        branch.extend(leaves.iter().flat_map(|page| [[0; 8], page.to_le_bytes()]).flatten());
        [append(&mut file, branch).to_le_bytes(), [0; 8]].concat()
    };
    let root = append(&mut file, leaf(&[(b"index".to_vec(), bucket)], 1));
    // The first meta page is the older one, and its root is invalid.
    for (page, root) in [(0, u64::MAX), (1, root)] {
        let meta = &mut file[page * PAGE_BYTES..];
        meta[16..20].copy_from_slice(&0xed0c_daed_u32.to_le_bytes());
        meta[24..28].copy_from_slice(&(PAGE_BYTES as u32).to_le_bytes());
        meta[32..40].copy_from_slice(&root.to_le_bytes());
        meta[64..72].copy_from_slice(&(page as u64).to_le_bytes());
    }
    file
}

/// Appends a page with its overflow pages and returns its number.
fn append(file: &mut Vec<u8>, mut page: Vec<u8>) -> u64 {
    let (number, pages) = (file.len() / PAGE_BYTES, page.len().div_ceil(PAGE_BYTES));
    page[12..16].copy_from_slice(&(pages as u32 - 1).to_le_bytes());
    page.resize(pages * PAGE_BYTES, 0);
    file.extend(page);
    number as u64
}

fn header(flags: u16, count: usize) -> Vec<u8> {
    [&[0; 8][..], &flags.to_le_bytes(), &(count as u16).to_le_bytes(), &[0; 4]].concat()
}

fn leaf(pairs: &[Pair], element_flags: usize) -> Vec<u8> {
    let (mut page, mut data) = (header(2, pairs.len()), Vec::new());
    for (number, (key, value)) in pairs.iter().enumerate() {
        let position = (pairs.len() - number) * 16 + data.len();
        page.extend([element_flags, position, key.len(), value.len()].iter().flat_map(|&n| (n as u32).to_le_bytes()));
        data.extend(key.iter().chain(value));
    }
    [page, data].concat()
}
