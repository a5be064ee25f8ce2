"""Sessions are merged and never replaced, because answers to concurrent requests come in any order.

A token is: version 1, kind and store (10 bytes), a count (1), so many pairs of replica and sequence (8 each), and a CRC32C.
"""

import base64
import binascii
import struct
from dataclasses import dataclass

HEAD_BYTES = 10
PAIR = struct.Struct(">QQ")


@dataclass
class Vector:
    head: bytes
    sequences: dict[int, int]


def merged(known: str | None, new: str) -> str:
    """A token that covers both; `new` if either is of another store or version."""
    if known is None or known == new:
        return new
    one, other = read(known), read(new)
    if one is None or other is None or one.head != other.head:
        return new
    for replica, sequence in other.sequences.items():
        one.sequences[replica] = max(sequence, one.sequences.get(replica, 0))
    if len(one.sequences) > 255:
        return new
    body = one.head + bytes([len(one.sequences)]) + b"".join(PAIR.pack(*pair) for pair in sorted(one.sequences.items()))
    return base64.urlsafe_b64encode(body + crc32c(body)).decode().rstrip("=")


def read(token: str) -> Vector | None:
    try:
        data = base64.urlsafe_b64decode(token + "==")
    except binascii.Error:
        return None
    pairs = data[HEAD_BYTES + 1 : -4]
    if len(data) < HEAD_BYTES + 5 or data[0] != 1 or len(pairs) != PAIR.size * data[HEAD_BYTES]:
        return None
    return Vector(data[:HEAD_BYTES], dict(PAIR.iter_unpack(pairs)))


def crc_of_byte(crc: int) -> int:
    for _ in range(8):
        crc = (crc >> 1) ^ (0x82F63B78 if crc & 1 else 0)
    return crc


CRC_TABLE = [crc_of_byte(byte) for byte in range(256)]


def crc32c(data: bytes) -> bytes:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = (crc >> 8) ^ CRC_TABLE[(crc ^ byte) & 0xFF]
    return (crc ^ 0xFFFFFFFF).to_bytes(4, "big")
