//! What is around each object: `atoll` · format (1) · level (1) · encrypted (1), then its content packed by zstd.
//!
//! With a key that is a nonce (12) and AES-256-GCM of it. Without one, SHA-256 (32) follows it. Both cover the header and the
//! object's name, so no object can stand in for another.

use bytes::Bytes;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::{digest, hkdf, hmac};

use atoll_core::Level;

use crate::error::ArchiveError;

/// The format of archives that this program writes, and the newest that it reads.
pub(crate) const FORMAT: u8 = 1;
/// Above the longest entry and the longest slot.
pub(crate) const OBJECT_BYTES_MAX: usize = 128 << 20;
const MAGIC: &[u8; 5] = b"atoll";
const HEADER_BYTES: usize = 8;
const KEY_CHARACTERS_MIN: usize = 32;

/// Seals and opens objects.
pub(crate) struct Seal(Option<Keys>);

struct Keys {
    cipher: LessSafeKey,
    names: hmac::Key,
}

impl Seal {
    pub(crate) fn new(key: Option<&str>) -> Result<Seal, ArchiveError> {
        let Some(key) = key else {
            return Ok(Seal(None));
        };
        let secret = hkdf::Salt::new(hkdf::HKDF_SHA256, b"atoll archive").extract(key.as_bytes());
        match (
            secret.expand(&[b"cipher"], &AES_256_GCM),
            secret.expand(&[b"names"], hmac::HMAC_SHA256),
        ) {
            (Ok(cipher), Ok(names)) if key.len() >= KEY_CHARACTERS_MIN => Ok(Seal(Some(Keys {
                cipher: LessSafeKey::new(UnboundKey::from(cipher)),
                names: names.into(),
            }))),
            _ => Err(ArchiveError::Unusable(format!(
                "the encryption key has fewer than {KEY_CHARACTERS_MIN} characters; generate a key with `openssl rand -hex 32`"
            ))),
        }
    }

    /// Tells one key from another, and nothing about it.
    pub(crate) fn key_check(&self) -> Option<String> {
        self.0.as_ref().map(|_| hex(&self.digest(b"key check")))
    }

    /// What names a chunk: SHA-256 of its content, keyed if there is a key.
    pub(crate) fn digest(&self, content: &[u8]) -> Bytes {
        match &self.0 {
            Some(keys) => Bytes::copy_from_slice(hmac::sign(&keys.names, content).as_ref()),
            None => Bytes::copy_from_slice(digest::digest(&digest::SHA256, content).as_ref()),
        }
    }

    /// `level` is what it takes to read the content.
    pub(crate) fn close(
        &self,
        name: &str,
        level: Level,
        content: &[u8],
    ) -> Result<Bytes, ArchiveError> {
        let failed = || ArchiveError::of(name, "could not be compressed or encrypted");
        let header = [&MAGIC[..], &[FORMAT, level.0, self.0.is_some().into()]].concat();
        let mut packed = zstd::bulk::compress(content, 1).map_err(|_| failed())?;
        let covered = [&header, name.as_bytes()].concat();
        let Some(keys) = &self.0 else {
            return Ok([&header, &packed, checksum(&covered, &packed).as_ref()]
                .concat()
                .into());
        };
        let mut nonce = [0; NONCE_LEN];
        SystemRandom::new().fill(&mut nonce).map_err(|_| failed())?;
        let tag = keys
            .cipher
            .seal_in_place_separate_tag(
                Nonce::assume_unique_for_key(nonce),
                Aad::from(covered),
                &mut packed,
            )
            .map_err(|_| failed())?;
        Ok([&header, &nonce[..], &packed, tag.as_ref()].concat().into())
    }

    pub(crate) fn open(
        &self,
        name: &str,
        mut object: Vec<u8>,
        bytes_max: usize,
    ) -> Result<Bytes, ArchiveError> {
        let damaged = || {
            ArchiveError::of(
                name,
                if self.0.is_some() {
                    "is truncated, modified, or encrypted with another key"
                } else {
                    "is truncated or modified"
                },
            )
        };
        let (header, rest) = object
            .split_first_chunk_mut::<HEADER_BYTES>()
            .filter(|(header, _)| header.starts_with(MAGIC))
            .ok_or_else(damaged)?;
        let [.., format, level, _] = *header;
        if format > FORMAT || level > Level::NEWEST.0 {
            return Err(ArchiveError::of(
                name,
                format!(
                    "has format {format} and feature level {level}, which is too new for this version; upgrade Atoll"
                ),
            ));
        }
        let covered = [&header[..], name.as_bytes()].concat();
        let packed = match &self.0 {
            None => {
                rest.split_last_chunk::<32>()
                    .filter(|(packed, sum)| checksum(&covered, packed).as_ref() == *sum)
                    .ok_or_else(damaged)?
                    .0
            }
            Some(keys) => {
                let (nonce, sealed) = rest.split_first_chunk_mut().ok_or_else(damaged)?;
                keys.cipher
                    .open_in_place(
                        Nonce::assume_unique_for_key(*nonce),
                        Aad::from(covered),
                        sealed,
                    )
                    .map_err(|_| damaged())?
            }
        };
        let size = zstd::zstd_safe::get_frame_content_size(packed)
            .ok()
            .flatten()
            .and_then(|size| usize::try_from(size).ok());
        let size = size.filter(|size| *size <= bytes_max).ok_or_else(damaged)?;
        zstd::bulk::decompress(packed, size)
            .map(Bytes::from)
            .map_err(|_| damaged())
    }
}

fn checksum(covered: &[u8], packed: &[u8]) -> digest::Digest {
    let mut context = digest::Context::new(&digest::SHA256);
    context.update(covered);
    context.update(packed);
    context.finish()
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes
        .iter()
        .flat_map(|byte| [byte >> 4, byte & 15])
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}
