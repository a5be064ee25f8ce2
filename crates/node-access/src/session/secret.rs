//! The secret from which a node derives its cookie keys. It survives a restart, and is in no backup or state copy.
//!
//! With TLS, the secret is the node's private key, whose holder is fully trusted already. The volume then has no secret either.

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;

use atoll_node_host::host::Host;

use crate::records::hex;

const FILE: &str = "cookie-secret";
const RANDOM_BYTES: usize = 32;

/// Falls back to a temporary secret, so that a full or failing disk does not prevent logins.
pub fn cookie_secret(host: &Host) -> Vec<u8> {
    let secret = match &host.config.tls {
        Some(tls) => read_private_key(&tls.key),
        // Such a node has no data directory.
        None if host.surroundings.engine.is_some() => Ok(random()),
        None => read_or_create(&host.config.data.join(FILE)),
    };
    secret.unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot load the secret for signing cookies; using a temporary one");
        random()
    })
}

fn read_private_key(path: &Path) -> io::Result<Vec<u8>> {
    // The parser's error could quote the key.
    let key = PrivateKeyDer::from_pem_slice(&fs::read(path)?)
        .map_err(|_| io::Error::other("tls.key contains no private key"))?;
    Ok(key.secret_der().to_vec())
}

fn read_or_create(path: &Path) -> io::Result<Vec<u8>> {
    // A power failure can truncate the file, or fill it with zeros.
    if let Ok(stored) = fs::read(path)
        && stored.len() == 2 * RANDOM_BYTES
        && stored.iter().all(u8::is_ascii_hexdigit)
    {
        return Ok(stored);
    }
    let secret = random();
    fs::File::options()
        .write(true)
        .create(true)
        .truncate(true)
        .mode(0o600)
        .open(path)?
        .write_all(&secret)?;
    Ok(secret)
}

fn random() -> Vec<u8> {
    hex(&rand::random::<[u8; RANDOM_BYTES]>()).into_bytes()
}
