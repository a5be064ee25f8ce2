//! An encoded command, entry or message whose long parts share the memory of their source.

use bytes::Bytes;

/// Longer parts are never copied.
pub(crate) const COPIED_BYTES_MAX: usize = 2 << 20;

#[derive(Debug, Clone)]
pub(crate) enum Parts {
    Whole(Bytes),
    Split(Vec<Bytes>),
}

impl Parts {
    /// Merges neighbouring short parts.
    pub(crate) fn join(parts: &[Bytes]) -> Parts {
        let runs = parts.chunk_by(|a, b| a.len().max(b.len()) <= COPIED_BYTES_MAX);
        let merged = runs.map(|run: &[Bytes]| match run {
            [one] => one.clone(),
            _ => Bytes::from(run.concat()),
        });
        Parts::Split(merged.collect())
    }

    /// These bytes after a short `prefix`.
    pub(crate) fn prefixed(&self, prefix: &[u8]) -> Parts {
        match self {
            Parts::Whole(bytes) if bytes.len() <= COPIED_BYTES_MAX => {
                Parts::Whole(Bytes::from([prefix, &bytes[..]].concat()))
            }
            Parts::Whole(_) | Parts::Split(_) => {
                let mut all: Vec<Bytes> = vec![Bytes::copy_from_slice(prefix)];
                all.extend_from_slice(self.as_slice());
                Parts::join(&all)
            }
        }
    }

    pub(crate) fn as_slice(&self) -> &[Bytes] {
        match self {
            Parts::Whole(bytes) => std::slice::from_ref(bytes),
            Parts::Split(parts) => parts,
        }
    }

    pub(crate) fn size(&self) -> usize {
        self.as_slice().iter().map(Bytes::len).sum()
    }

    /// Up to `bytes` bytes from `offset`.
    pub(crate) fn copy_range(&self, mut offset: usize, bytes: usize) -> Vec<u8> {
        let mut copy: Vec<u8> = Vec::with_capacity(bytes);
        for part in self.as_slice() {
            let rest: &[u8] = &part[offset.min(part.len())..];
            let count: usize = rest.len().min(bytes - copy.len());
            copy.extend_from_slice(&rest[..count]);
            offset = offset.saturating_sub(part.len());
        }
        copy
    }

    pub(crate) fn into_bytes(self) -> Bytes {
        match self {
            Parts::Whole(bytes) => bytes,
            Parts::Split(parts) => Bytes::from(parts.concat()),
        }
    }

    pub(crate) fn into_chunks(self) -> impl Iterator<Item = Bytes> {
        let (whole, parts): (Option<Bytes>, Vec<Bytes>) = match self {
            Parts::Whole(bytes) => (Some(bytes), Vec::new()),
            Parts::Split(parts) => (None, parts),
        };
        whole.into_iter().chain(parts)
    }
}
