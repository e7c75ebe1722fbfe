use bytes::Bytes;
use sha2::{Digest, Sha256};

/// How many of the bytes of `data`, which begin at `offset`, lie before `start`.
pub(crate) fn overlap(data: &Bytes, offset: u64, start: u64) -> usize {
    usize::try_from(start.saturating_sub(offset)).map_or(data.len(), |before| before.min(data.len()))
}

/// The digest of the content over all attempts. Bytes that are read again are not hashed again.
pub(crate) struct SentContent {
    /// The header has a digest, which the server compares itself.
    is_declared: bool,
    /// The service may hold the whole content without this process having read it.
    pub(crate) is_unread: bool,
    pub(crate) hashed_bytes: u64,
    hash: Sha256,
}

impl SentContent {
    pub(crate) fn new(is_declared: bool) -> Self {
        SentContent { is_declared, is_unread: false, hashed_bytes: 0, hash: Sha256::new() }
    }

    /// Returns where to begin reading the source, which is sent from `start` on.
    pub(crate) fn needed_from(&self, start: u64) -> u64 {
        if self.is_declared || self.hashed_bytes >= start { start } else { 0 }
    }

    pub(crate) fn add(&mut self, data: &Bytes, offset: u64) {
        self.is_unread = false;
        if self.is_declared {
            return;
        }
        let fresh = &data[overlap(data, offset, self.hashed_bytes)..];
        self.hash.update(fresh);
        self.hashed_bytes += fresh.len() as u64;
    }

    pub(crate) fn is(&self, sha256: &[u8]) -> bool {
        self.is_declared || self.is_unread || self.hash.clone().finalize()[..] == *sha256
    }
}
